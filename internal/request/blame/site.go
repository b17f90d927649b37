package blame

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/limit"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// site is what one part of a target has answered lately. It numbers its attempts and keeps its latest pages and refusals, which the rules in
// compare.go read.
type site struct {
	subject
	sitePart
	// id is part of the keys of its addresses and callers. They hold numbers of its attempts, so they must be forgotten with it.
	id   digest
	used time.Time
	log  decision.Recorder

	pages      []page        // the latest
	reopened   int           // the value of attempts when a page has last ended its hold
	asked      time.Duration // the longest Retry-After of late that was not that of a URL
	totals     totals
	longWaits  int  // the requests in a row that have got a long Retry-After under [lease.PaceNone]
	waitHelped bool // it has served a URL long after refusing it
	badURLs    bool // a refusal is blamed on its URL, and no page has shown that to be wrong

	slowdown         slowdown
	bans             *bans // allocated apart, because its addresses point to it and outlive the site
	steering         steering
	belief           belief
	chance           chance
	assets           joinedAssets
	canary           canary
	caution          caution
	usual            usual
	debts            debts
	blockPageProxies blockPageProxies
}

// address is what a target has answered one proxy lately.
type address struct {
	tally
	proxy           string
	bans            *bans         // of its site
	lastPage        int           // the number at the site of its latest page
	turn            int           // the value of steering.turns at its last turn
	reported        bool          // a refusal was confirmed, and no later attempt was served
	refusedCanary   bool          // its latest canary request was refused, and no page has followed
	dropped         bool          // its latest attempt has ended without an answer
	usual           time.Duration // 0 while unknown
	run             int           // its refusals in a row, including those by chance
	answers, slowed limit.Sample  // its latest ones, and those during a clear slowdown
	blockPages      int           // suspected ones in a row
}

// load returns the speed of an attempt of the address at some interval.
func (a *address) load(interval time.Duration) limit.Load {
	const slowedAfter = 3 // refusals, by when a limit on each address has slowed it enough
	switch {
	case interval == 0:
		return limit.FullSpeed
	case len(a.refusals) < slowedAfter || a.settled == 0:
		return limit.Slowing
	}
	return limit.Slowed
}

// noteRepeats compares a new refusal with the earlier ones of its URL. Sites refuse some URLs at every address, and the retries of those must
// not count as more refusals. A refusal that is reported has another cause, and does not make the next one a repetition.
// TestBadURLs fails without it.
func (s *site) noteRepeats(r *refusal) {
	for _, earlier := range s.refusals {
		if earlier.url != r.url || earlier.isCleared() {
			continue
		}
		r.repeated = r.repeated || !earlier.isReported()
		if earlier.address == r.address {
			continue
		}
		r.shared, earlier.shared = true, true
		if r.ofURL != urlBlamed && !earlier.isReported() && s.servesMostSince(earlier) {
			s.blameURL(r)
		}
	}
}

// blameURL notes that the URL of a refusal seems to be its cause.
func (s *site) blameURL(r *refusal) {
	r.judgeURL(urlBlamed)
	s.setBadURLs(true, decision.Because("some URLs get %s through each address that was tried, while the site seems to work", r.answerName()))
}

// setBadURLs is the only function that changes badURLs.
func (s *site) setBadURLs(bad bool, why decision.Reason) {
	names := map[bool]string{false: "URLs cleared", true: "URLs blamed"}
	s.log.Change(names[s.badURLs], names[bad], why)
	s.badURLs = bad
}

// clear notes that a URL was served, and returns its earlier refusals. These are cleared: their URL was not the cause.
func (s *site) clear(url digest) (cleared []*refusal) {
	for _, r := range s.refusals {
		if r.url == url && !r.isCleared() {
			r.judgeURL(urlCleared)
			cleared = append(cleared, r)
		}
	}
	if len(cleared) > 0 {
		s.reviewBadURLs()
	}
	return cleared
}

// reviewBadURLs forgets that the site has bad URLs if no refusal is blamed on one any more.
func (s *site) reviewBadURLs() {
	if s.badURLs && !slices.ContainsFunc(s.refusals, func(r *refusal) bool { return r.ofURL == urlBlamed && !r.isReported() }) {
		s.setBadURLs(false, decision.Because("the blamed URLs have worked, or their refusals have another cause"))
	}
}

// numbers returns the numbers of the site's refusals that meet a condition.
func (s *site) numbers(counts func(*refusal) bool) limit.Refusals {
	all := limit.Refusals{Forgotten: s.forgotten}
	for _, r := range s.refusals {
		if counts(r) {
			all.Numbers = append(all.Numbers, r.number[ofSite])
		} else if r.previous > 0 && r.state != provisional {
			all.Limited = append(all.Limited, limit.Span{After: r.previous, Last: r.number[ofSite]})
		}
	}
	return all
}

// confirm returns the recent refusals that are not reported yet. The next refusal of each of their addresses needs no comparison.
func (s *site) confirm(refusals []*refusal) (all []Refusal) {
	for _, r := range refusals {
		if r.isCleared() {
			s.asked = max(s.asked, r.RetryAfter)
		}
	}
	for _, r := range refusals {
		if r.isReported() {
			continue
		}
		confirmed := r.confirm()
		s.debts.forgive(r)
		if !r.isCleared() && s.asksMore(r) {
			confirmed.RetryAfter = 0
		}
		if time.Since(r.at) < max(urlMemory, confirmed.RetryAfter) { // an older one says nothing about the present pace
			all = append(all, confirmed)
		}
	}
	return all
}

// confirmOne confirms a new refusal. If it was under way with a cluster, it shares the state of that.
func (s *site) confirmOne(r *refusal) []Refusal {
	reports := s.confirm([]*refusal{r})
	if d := &s.slowdown; r.number[ofSite] <= d.confirmed && d.unprovenFrom > 0 && d.state == limitSuspected {
		r.state = provisional
	}
	return reports
}

// confirmAll confirms a cluster of the whole site. Attempts that are still under way belong to it. It leaves out the denials among the 429s of a
// limit, because sites with a limit have private URLs too. evidence ends the reason, as in describe.
func (s *site) confirmAll(cluster []*refusal, evidence string) []Refusal {
	limited := slices.ContainsFunc(cluster, func(r *refusal) bool { return r.isCleared() && r.Kind == classify.Limited })
	cluster = slices.DeleteFunc(slices.Clone(cluster), func(r *refusal) bool {
		return r.isOfAddress() || (limited && r.Kind == classify.Forbidden && !r.isCleared()) // a private URL amid the 429s of a limit
	})
	s.slowdown.begin(cluster, &s.tally, s.log, evidence)
	// At a proven limit, only the first refusal is unproven, unless that would leave no record of the site's chance.
	trusted := s.slowdown.state == limitProven && len(cluster) < maxRefusals
	var unproven []*refusal
	for i, r := range cluster {
		if !r.isReported() && (i == 0 || !trusted) {
			unproven = append(unproven, r)
		}
		if i > 0 {
			r.previous = cluster[i-1].number[ofSite]
		}
	}
	s.settled = s.attempts
	reports := s.confirm(cluster)
	for _, r := range unproven {
		r.state = provisional
	}
	return reports
}

// confirmOutage returns the refusals of a hold that are not reported yet, because a site that refuses everything may be limiting all addresses.
// No address backs off for the Retry-After of a key or of a 503. TestClusters fails without it.
func (s *site) confirmOutage(series []*refusal, ofKey bool) (all []Refusal) {
	for _, r := range series {
		if r.isReported() || r.isOfAddress() {
			continue
		}
		confirmed := r.confirm()
		s.debts.forgive(r)
		if ofKey || r.Overloaded {
			confirmed.RetryAfter = 0
		}
		s.asked = max(s.asked, confirmed.RetryAfter)
		all = append(all, confirmed)
	}
	s.settled = s.attempts
	s.slowdown.hadOutage = true
	return all
}

// dismissSeries keeps a long series that was blamed on its URLs from teaching a pace, as when a crawl passes through a private folder. If the
// URLs were not the cause, it was an outage, and does not count as chance either. The crawl TestMessy/down403 fails without it.
func (s *site) dismissSeries(outage bool) {
	s.settled = s.attempts
	for _, r := range s.series(ofSite) {
		if outage && !r.isReported() {
			r.state = upheld
		}
		r.address.settled = r.address.attempts
	}
}

// forgetLimit lets a later limit be found as if it were the first, because chance explains the refusals so far.
func (s *site) forgetLimit() {
	s.setBadURLs(false, decision.Because("chance explains the refusals"))
	s.refusals = nil
	s.forgotten = 0
	s.debts = nil
	s.totals = totals{}
	s.caution = caution{}
	s.slowdown.forget()
}

// narrow confines the limit of a site to the section or the host of a scope, if the refusals allow that.
func (s *site) narrow(x scope) {
	for _, r := range []reach{{host: x.host, path: x.path}, {host: x.host}} {
		r.proven = s.proves(r)
		if r.proven || s.suggests(r) {
			r.since = cmp.Or(s.reach.since, s.attempts)
			s.reach = r
			s.pages = slices.DeleteFunc(s.pages, func(p page) bool { return !r.has(p.scope) })
			return
		}
	}
}

// encodeReach returns the text of a site with a limit.
func (s *site) encodeReach() string {
	answer := s.saved
	for _, r := range slices.Backward(s.refusals) {
		if s.refusesWith(r.Kind) {
			answer = r.Kind
			break
		}
	}
	if answer == classify.Unanswered {
		answer = savedUnanswered
	}
	return fmt.Sprintf(reachFormat, s.reach.host, s.reach.path, s.reach.proven, s.widened, answer)
}

// decodeReach applies a result of encodeReach, and ignores any other text. A site's limit outlasts a restart of the fleet.
// TestRestoredReachIsWidenedOnlyByItsLimit fails without it.
func (s *site) decodeReach(text string) {
	d := sitePart{part: s.part}
	_, err := fmt.Sscanf(text, reachFormat, &d.reach.host, &d.reach.path, &d.reach.proven, &d.widened, &d.saved)
	if d.saved == savedUnanswered {
		d.saved = classify.Unanswered
	}
	if err == nil && d.widened >= 0 {
		s.sitePart = d
	}
}
