package blame

import (
	"cmp"
	"math"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/limit"
)

// limitState records whether a site has a limit.
//
//	from            to              when
//	noLimit         limitSuspected  a cluster of the whole site is confirmed, which slows the crawl
//	any             limitProven     a confirmed cluster looks like the end of a large burst
//	limitSuspected  limitProven     far fewer refusals have followed the last cluster
//	any             noLimit         chance explains the refusals
type limitState int

const (
	noLimit limitState = iota
	limitSuspected
	limitProven
)

// slowdown decides whether a site has a limit, by whether slowing down has helped. Each of its measures finds what the others cannot.
type slowdown struct {
	state limitState
	// futility finds a share of refusals that stays at a far slower pace, atPace one that grows as a pace shortens, and drops the same for
	// attempts without an answer.
	futility limit.Futility
	atPace   pacedChance
	drops    limit.Drops

	// The last cluster.
	confirmedAt  time.Time
	confirmed    int // the number of the last attempt that was sent at the pace before it
	unprovenFrom int // the number at which it begins, until review has a result

	firstRefusal    int           // the number of the site's first, or 0
	hadOutage       bool          // the site has refused all requests of a hold
	interval        time.Duration // at which the last refusal has come
	initialInterval time.Duration // that before any slowdown, which is a rule's or was learned elsewhere
}

// hasLimit reports whether the site is asked at a pace that has lowered its refusals, or that an outage has slowed. A site with a known limit is
// likely to refuse for the same reason again. TestClusters fails without it.
func (d *slowdown) hasLimit() bool {
	return d.state == limitProven && d.interval > 0 || d.hadOutage && d.interval > d.initialInterval
}

// isUntried reports whether neither a cluster nor an outage has slowed the crawl.
func (d *slowdown) isUntried() bool { return d.state == noLimit && !d.hadOutage }

// sensitivity returns how readily refusals are taken for a limit.
func (d *slowdown) sensitivity() limit.Doubt {
	if d.hasLimit() {
		return limit.Strong
	}
	return limit.Slight
}

// noteRefusal takes the number of a refused attempt at the site, and its interval.
func (d *slowdown) noteRefusal(number int, interval time.Duration) {
	d.firstRefusal = cmp.Or(d.firstRefusal, number)
	d.interval = interval
	if d.isUntried() {
		d.initialInterval = interval
	}
}

// begin takes a confirmed cluster, and the site's tally. Two clusters without a page between them are one slowdown.
func (d *slowdown) begin(cluster []*refusal, t *tally, log decision.Recorder, evidence string) {
	if len(cluster) > 0 && d.unprovenFrom == 0 && !d.hasLimit() {
		log.Change("no limit", "limit suspected", describe(cluster, evidence))
	}
	if len(cluster) > 0 && (d.unprovenFrom == 0 || t.served > d.confirmed) {
		d.unprovenFrom = cluster[0].number[ofSite]
	}
	if len(cluster) > 0 && d.endsBurst(cluster[0], t) {
		d.state = limitProven
	}
	d.state = max(d.state, limitSuspected)
	d.confirmed = t.attempts
	d.confirmedAt = time.Now()
	d.atPace.Rearm()
}

// endsBurst reports whether the cluster that begins with a refusal looks like the end of a large burst: after many pages and no refusal, a rate
// limiter refuses a third of the attempts or more, at several addresses. Such a burst hides how slow its limit is, so the first slowdown falls
// short, and the further refusals must not count as chance. TestLargeBurstKeepsFewRefusals of internal/tests/yield fails without it.
func (d *slowdown) endsBurst(r *refusal, t *tally) bool {
	const minRefusals = 6 // fewer are often a third of the attempts by chance
	first := d.firstRefusal > maxPages && r.number[ofSite] < d.firstRefusal+maxPages
	dense := len(t.refusals) >= minRefusals && 3*len(t.refusals) > t.attempts-d.firstRefusal
	return first && dense && r.isThrottled() && countAddresses(t.refusals) > 1
}

// review compares the last confirmed cluster with the attempts since. Some sites refuse at random at any pace, so its refusals count as
// chance until slowing down has helped. A wrong confirmation thus makes the next one harder. TestClusters fails without it.
func (d *slowdown) review(t *tally, log decision.Recorder) {
	if d.unprovenFrom == 0 {
		return
	}
	claim := t.since(d.unprovenFrom-1, ofSite)
	after := limit.Sample{Refusals: len(t.since(d.confirmed, ofSite)), Attempts: t.served - d.confirmed}
	if after.Refusals > fewRefusals { // the refusals go on
		d.unprovenFrom = 0
		return
	}
	inCluster := func(r *refusal) bool {
		return r.isReported() && r.number[ofSite] <= d.confirmed && (r.isCleared() || !r.repeated)
	}
	// A limit may refuse for a while after the slowdown. Chance goes on refusing, so each refusal makes the test ten times stricter.
	if after.Attempts <= after.Refusals || limit.Slight.Excess(sampleOf(claim, ofSite, inCluster), after) <= math.Pow10(after.Refusals) {
		return
	}
	if d.state != limitProven {
		log.Change("limit suspected", "limit assumed", decision.Because("refusals have become rarer since the backoffs"))
	}
	d.unprovenFrom, d.state = 0, limitProven
	for _, r := range claim {
		if r.state == provisional {
			r.state = upheld
		}
	}
}

// forget returns to noLimit. What it knows about the proxies and the first refusal stays.
func (d *slowdown) forget() { *d = slowdown{drops: d.drops, firstRefusal: d.firstRefusal} }
