package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

const (
	// firstRest is the cooldown after a rate limit without Retry-After. It doubles with each one in a row.
	firstRest = 2 * time.Second
	// restMemory is how long that series lasts at least without a request.
	restMemory = time.Minute
	// A pace is forgotten after paceTTL without a report, or when its interval is down to minInterval.
	paceTTL     = time.Hour
	minInterval = time.Millisecond
	// Beyond these numbers of paces, and of proxies in all of them, the pace with the oldest report is forgotten.
	maxPaces, maxPacedProxies = 4096, 1 << 18
	// series is how many answers of other proxies are evidence about the whole fleet.
	series = 8
)

// pace gathers the reports on a target that has limited the rate, and decides which of them its learner gets.
type pace struct {
	learner
	target   string
	slowed   time.Time
	reported time.Time
	round    round
	proxies  map[string]tally // those that the target has served, by key
	timeline.Position
}

// round is what has happened since the last slowdown.
type round struct {
	number   int
	length   time.Duration // without the pauses of the crawl
	pages    int
	most     int  // pages of one proxy
	refusals int  // of different proxies, since the last page
	resting  bool // the last report was a refusal
}

// tally counts the pages of a proxy in one round.
type tally struct{ round, pages int }

func (p *pace) Due() time.Time { return p.reported.Add(paceTTL) }

// note records the time of a report, and returns for how long the crawl has been served since the previous one.
func (p *pace) note(refusal bool, now time.Time) (serving time.Duration) {
	if gap := now.Sub(p.reported); p.round.resting {
		p.round.length += min(gap, maxInterval)
	} else {
		p.round.length += min(gap, max(2*p.interval(), firstInterval))
		serving = gap
	}
	p.reported, p.round.resting = now, refusal
	return serving
}

func (p *pace) countPage(proxy string, now time.Time) {
	serving := p.note(false, now)
	p.learner = p.served(serving)
	t := p.proxies[proxy]
	if t.round != p.round.number {
		t = tally{round: p.round.number}
	}
	t.pages++
	p.proxies[proxy] = t
	p.round.pages++
	p.round.most, p.round.refusals = max(p.round.most, t.pages), 0
}

// countRefusal takes the first refusal of a series for a proxy. If the site has not served that proxy, it may refuse it at any pace.
func (p *pace) countRefusal(proxy string, now time.Time) {
	p.round.refusals++
	switch t, served := p.proxies[proxy]; {
	case served && (t.round == p.round.number || p.round.pages >= series):
		p.learner = p.refused(p.round.length / time.Duration(p.round.most))
	case p.round.refusals >= series:
		p.learner = p.refusedByAll()
	default:
		return
	}
	p.slowed, p.round = now, round{number: p.round.number + 1, resting: true}
}

// paceTable holds the learned paces.
type paceTable struct {
	byTarget map[string]*pace
	order    timeline.Timeline[*pace]
	proxies  int // in all paces
}

// trim forgets the paces that have expired or exceed the bounds.
func (t *paceTable) trim(now time.Time) {
	for p, ok := t.order.First(); ok && (!p.Due().After(now) || t.order.Len() > maxPaces || t.proxies > maxPacedProxies); p, ok = t.order.First() {
		t.remove(p)
	}
}

func (t *paceTable) remove(p *pace) {
	t.order.Drop(p)
	t.proxies -= len(p.proxies)
	delete(t.byTarget, p.target)
}

// limits are the interval and the rate in force. Zero is no limit.
type limits struct {
	interval time.Duration
	rate     float64
}

// limitsFor combines a rule with the learned pace. That also spaces the requests of all proxies evenly: the site may count them
// together, and one refusal then arrives before the other proxies earn theirs.
func (m *Memory) limitsFor(p *member, target string, r *rule) limits {
	learned := m.paces.byTarget[target]
	if learned == nil || p.candidate.Endpoint.Rotating {
		return limits{r.Interval, r.Rate}
	}
	interval := max(r.Interval, learned.interval())
	healthy := max(1, m.index.Healthy())
	return limits{interval, min(float64(healthy)/interval.Seconds(), cmp.Or(r.Rate, maxRate))}
}

// learnsFrom reports whether a report changes the pace instead of starting a long cooldown.
func (m *Memory) learnsFrom(by *slot, report Report) bool {
	if report.Outcome != RateLimited || report.Target == "" || by.granted.Endpoint.Rotating {
		return false
	}
	mode := m.rules.of(report.Target).Pace
	return mode == PaceAuto || mode == "" && report.Detected
}

// slowDown passes a rate limit to the pace of its target. Requests that left before the last slowdown do not count.
func (m *Memory) slowDown(c *cooldown, by *slot, now time.Time) {
	p := m.paces.byTarget[c.target]
	if p == nil {
		p = &pace{learner: newLearner(m.rules.of(c.target).Interval), target: c.target, slowed: now, reported: now, proxies: map[string]tally{}}
		m.paces.byTarget[c.target] = p
	}
	if p.note(true, now); m.lastRequest(by).After(p.slowed) && !c.stillLimited() {
		p.countRefusal(by.granted.Key, now)
	}
	m.paces.order.Put(p)
}

// speedUp passes a success to the pace of its target, if there is one.
func (m *Memory) speedUp(by *slot, target string, now time.Time) {
	p := m.paces.byTarget[target]
	if p == nil || by.granted.Endpoint.Rotating || !m.lastRequest(by).After(p.slowed) {
		return
	}
	before := len(p.proxies)
	p.countPage(by.granted.Key, now)
	m.paces.proxies += len(p.proxies) - before
	if m.paces.order.Put(p); p.interval() < max(m.rules.of(target).Interval/2, minInterval) {
		m.paces.remove(p)
	}
}

// lastRequest returns when a lease was last allowed a request, or else when it has ended.
func (m *Memory) lastRequest(t *slot) time.Time {
	if t.open == nil {
		return t.forget.Add(-m.config.CooldownWindow)
	}
	return timeline.Later(t.open.since, t.open.admitted)
}

// forgetPaces forgets the paces of some targets, and reports whether there were any.
func (m *Memory) forgetPaces(selected func(target string) bool) (found bool) {
	for target, p := range m.paces.byTarget {
		if selected(target) {
			m.paces.remove(p)
			m.touched.target(target)
			found = true
		}
	}
	return found
}

// LearnedPace is what the store has learned from the rate limits of a target.
type LearnedPace struct {
	Target string
	// Interval is the minimum time between two requests of one proxy now.
	Interval time.Duration
	// RefusedAt is the interval at which the target has refused, or 0 if that is not known yet.
	RefusedAt time.Duration
	// Slowed is when Interval was last lengthened.
	Slowed time.Time
}

// Paces returns the learned paces, sorted by target. There are at most 4,096. The [Log] does not store them.
func (m *Memory) Paces() []LearnedPace {
	var all []LearnedPace
	m.mu.Lock()
	m.advance()
	for target, p := range m.paces.byTarget {
		all = append(all, LearnedPace{target, max(m.rules.of(target).Interval, p.interval()), p.edge, p.slowed})
	}
	m.unlock()
	slices.SortFunc(all, func(a, b LearnedPace) int { return cmp.Compare(a.Target, b.Target) })
	return all
}
