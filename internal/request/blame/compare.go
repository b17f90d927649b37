package blame

import (
	"slices"

	"github.com/proxyfleet/fleet/internal/limit"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// This file has the rules that compare the refusals and pages of a site. None changes the site, except compare, which confirms what they find.

const (
	// maxPages is how many of a site's latest pages the comparisons know.
	maxPages = 32
	// othersPerRefusal is how many pages the other callers, hosts or paths must get for each refusal, so that those pass for chance.
	othersPerRefusal = 4
	// overrunShare is the share of refusals that is worth one try of a slower pace.
	overrunShare = 0.3
)

// scope is what a site may limit instead of an address.
type scope struct{ caller, host, path digest }

// page is an attempt that was served.
type page struct {
	scope
	number  int
	address *address
}

// compare returns the refusals that are confirmed now that one of them is new or cleared.
func (s *site) compare(r *refusal, c *caller) []Refusal {
	if cluster := s.cluster(s.isCleared); len(cluster) > 0 && !s.isOfPart(cluster) {
		return s.confirmAll(cluster, ", too close together for chance")
	}
	if s.isOverrun(r.Kind) && !s.isOfPart(s.refusals) {
		return s.confirmAll(s.refusals, ", too large a share for chance")
	}
	own := s.ownCluster(r, c)
	if len(own) == 0 || s.isOfSection(own) {
		return nil
	}
	if r.address.served == 0 && c.isStuck() { // no page will clear its URLs, and a session moves only for a long backoff
		s.asked = max(s.asked, r.RetryAfter)
	}
	r.address.settled = r.address.attempts
	return s.confirm(own)
}

// cluster returns the latest refusals of the site, if those that meet a condition are too many for chance. A rate limit refuses many requests
// close together, and random errors do not. The refusals of one URL count once it is served too, as when a crawler polls it. TestClusters
// fails without it.
func (s *site) cluster(counts func(*refusal) bool) []*refusal {
	first := s.numbers(func(r *refusal) bool { return counts(r) && r.isChance() }).Cluster(s.settled, s.slowdown.sensitivity())
	if first == 0 {
		return nil
	}
	return s.since(first-1, ofSite)
}

// isCleared reports whether the URL is not the cause of a refusal. At a site with a known limit and without bad URLs that needs no retry,
// because each further refusal may count towards a ban. TestClusters fails without it.
func (s *site) isCleared(r *refusal) bool {
	return r.isCleared() || s.slowdown.hasLimit() && !s.badURLs
}

// servesMostSince reports whether the site has served far more pages since a refusal than it has refused other URLs. Otherwise a limit or an
// outage explains why that URL is refused again. TestBurstAtLimitLosesFewPages fails without it.
func (s *site) servesMostSince(first *refusal) bool {
	if len(s.pages) == 0 {
		return false
	}
	after := max(first.number[ofSite], s.pages[0].number-1)
	pages := 0
	for _, p := range s.pages {
		if p.number > after {
			pages++
		}
	}
	refused := countByURL(s.since(after, ofSite))
	delete(refused, first.url)
	return pages > max(maxPages/4, 2*len(refused))
}

// isOverrun reports whether the site has long given an answer to more attempts than chance explains, and no pace was tried yet. The refusals of a
// limit on concurrent requests are too even to form a cluster. TestSteadyRefusalsGetOneSlowdown fails without it.
func (s *site) isOverrun(answer classify.Kind) bool {
	return s.slowdown.state == noLimit && s.forgotten > 0 && s.bans.verdict != bansConfirmed && s.totals.share(answer, answer == classify.Limited && s.belief.state == refuted) > overrunShare
}

// ownCluster returns the latest refusals of one address, if the other addresses show that they are too many for chance. Sites ban or limit
// single addresses while they serve the others. TestClusters fails without it.
func (s *site) ownCluster(r *refusal, c *caller) []*refusal {
	a := r.address
	before := s.chanceAtOthers(a)
	open, doubt := a.since(a.settled, ofAddress), s.slowdown.sensitivity()
	if a.served == 0 {
		doubt = limit.Strong // the fleet loses little if that is wrong
	}
	alone := countAddresses(c.series(ofCaller)) == 1 // or else the latest refusals may be a run of bad URLs
	for i, first := range open {
		compared := alone && c.replacesRetry(first)
		counts := func(r *refusal) bool {
			return r.isCleared() || !r.repeated && !r.shared && (compared || c.replacesRetry(r))
		}
		if sample := sampleOf(open[i:], ofAddress, counts); doubt.Shows(sample, before) && sample.Refusals > 1 {
			return open[i:]
		}
	}
	return s.bans.confirm(r)
}

// chanceAtOthers returns how often the other addresses are refused by chance. The attempts of the address must not pass for their pages, or else
// a site with random errors would seem to single out each address of a small fleet.
func (s *site) chanceAtOthers(a *address) limit.Past {
	others := s.numbers(func(r *refusal) bool { return r.address != a && r.isChance() }).Before(s.served + 1)
	for _, sample := range []*limit.Sample{&others.Recent, &others.Long} {
		own := sample.Attempts * a.attempts / max(s.attempts, 1)
		sample.Attempts = max(sample.Attempts-own, sample.Refusals)
	}
	return others
}

// isLong reports whether a series has too many different URLs for chance, or enough refusals that are confirmed already. A site that is down
// refuses every URL. TestBlockThatRequestsExtendEnds in package route fails without it. The refusals of a banned address count only if
// the series is sticky, because the rotation leaves that address by itself.
func (s *site) isLong(series []*refusal, l level, sticky bool) bool {
	if sampleOf(series, l, func(r *refusal) bool { return r.isReported() && !r.isOfAddress() }).Refusals >= confirmedSeries {
		return true
	}
	sample := sampleOf(series, l, func(r *refusal) bool { return !r.repeated && (sticky || !r.isOfAddress()) })
	return sample.Refusals > 1 && limit.Slight.Excess(sample, s.numbers((*refusal).isChance).Before(series[0].number[ofSite]).Recent) > 1
}

// areMostlyCleared reports whether pages have shown for half of some refusals that neither URL nor caller is the cause. A token bucket lets
// single requests through, so a canary request could not tell it from bad URLs.
func (s *site) areMostlyCleared(refusals []*refusal) bool {
	cleared := sampleOf(refusals, ofSite, func(r *refusal) bool { return r.isCleared() && r.number[ofSite] < s.served }).Refusals
	return cleared > 1 && 2*cleared >= len(refusals) && !s.isOfPart(refusals)
}

// isOfPart reports whether a cluster is that of one caller, host or path, so that it says nothing about the rest of the site.
func (s *site) isOfPart(cluster []*refusal) bool {
	return s.isOfCaller(cluster) || s.isOfSection(cluster)
}

// isOfCaller reports whether one caller is refused at several addresses while others are served. Sites limit or block a key, a cookie or a
// User-Agent wherever it comes from. TestPartsOfASite fails without it.
func (s *site) isOfCaller(cluster []*refusal) bool {
	return countAddresses(cluster) > 1 && s.singlesOut(cluster, 0, func(x scope) digest { return x.caller })
}

// isOfSection reports whether one host or path is refused while others are served, as at a site that limits only its search. The others must be
// a third of the pages or more, because a pace costs a smaller share of a crawl little. TestPartsOfASite fails without it.
func (s *site) isOfSection(cluster []*refusal) bool {
	return s.singlesOut(cluster, len(s.pages)/3, func(x scope) digest { return x.host }) ||
		s.singlesOut(cluster, len(s.pages)/3, func(x scope) digest { return x.path })
}

// singlesOut reports whether the refusals of a cluster have one key, but for chance, while attempts with other keys are served.
// least is how many of the latest pages must have other keys.
func (s *site) singlesOut(cluster []*refusal, least int, key func(scope) digest) bool {
	if len(s.pages) == 0 {
		return false
	}
	since := max(cluster[0].number[ofSite], s.pages[0].number)
	return slices.ContainsFunc(cluster, func(suspect *refusal) bool {
		var pages, refusals split
		for _, p := range s.pages {
			pages.add(key(p.scope) == key(suspect.scope), p.number >= since)
		}
		for _, r := range cluster {
			if own := key(r.scope) == key(suspect.scope); own || !r.repeated {
				refusals.add(own, r.number[ofSite] >= since)
			}
		}
		// A cluster may be far older than the latest pages, among which any key would have the only refusal.
		oftener := refusals.own*pages.others > othersPerRefusal*refusals.others*pages.own
		return oftener && pages.others >= least && pages.recent > othersPerRefusal*refusals.recent
	})
}

// split counts attempts with one key and with the others, and the recent ones among the others.
type split struct{ own, others, recent int }

func (s *split) add(own, recent bool) {
	if own {
		s.own++
		return
	}
	s.others++
	if recent {
		s.recent++
	}
}

// isOutsideCrawl reports whether over a third of the latest pages have another host or path than a refusal. The quota that such a refusal states
// may be only that of its path. TestRefusalThatStatesItsQuota fails without it.
func (s *site) isOutsideCrawl(r *refusal) bool {
	others := 0
	for _, p := range s.pages {
		if p.host != r.host || p.path != r.path {
			others++
		}
	}
	return 3*others > len(s.pages)
}

// proves reports whether pages within a reach are refused far more often than others, and not because of their URLs. It finds the limit of one
// section at a site that also has random errors, or that limits with 403.
func (s *site) proves(within reach) bool {
	var pages, refusals split
	for _, p := range s.pages {
		if p.number > s.forgotten { // an older page would count without the refusals beside it
			pages.add(within.has(p.scope), false)
		}
	}
	for _, r := range s.refusals {
		// A crawl that goes from folder to folder has not retried the refusals of the next one yet.
		mayBeLimited := !within.has(r.scope) && r.isThrottled() && r.ofURL != urlBlamed
		if (r.isCleared() || mayBeLimited) && !r.isOfAddress() {
			refusals.add(within.has(r.scope), false)
		}
	}
	oftener := refusals.own*pages.others > othersPerRefusal*(refusals.others+1)*pages.own
	return oftener && pages.own > 0 && refusals.own>>s.widened >= provenAfter && s.staysWithin(within, pages)
}

// staysWithin reports whether the refusals among the latest pages single out a reach too. Earlier ones may be from a time when the crawl had only
// that section. TestMirrorOnABusyMachine of internal/tests/yield fails without it.
func (s *site) staysWithin(within reach, pages split) bool {
	var refusals split
	for _, r := range s.since(s.pages[0].number, ofSite) {
		if r.isThrottled() && r.ofURL != urlBlamed {
			refusals.add(within.has(r.scope), false)
		}
	}
	return refusals.own*pages.others >= othersPerRefusal*refusals.others*pages.own
}

// suggests reports whether a reach has had pages, and all refusals. Sites often limit only one host or section. A denial needs proof, because
// the other sections may earn a ban meanwhile. TestRestoredReachIsWidenedOnlyByItsLimit fails without it.
func (s *site) suggests(within reach) bool {
	contradicts := func(r *refusal) bool { return !within.has(r.scope) || !r.isThrottled() }
	return s.widened == 0 && !slices.ContainsFunc(s.refusals, contradicts) && s.hasPageIn(within)
}

func (s *site) hasPageIn(within reach) bool {
	return slices.ContainsFunc(s.pages, func(p page) bool { return within.has(p.scope) })
}

// refusesWith reports whether a third or more of the site's refusals are of a kind.
func (s *site) refusesWith(e classify.Kind) bool {
	if len(s.refusals) == 0 && s.saved != classify.None {
		return e == s.saved
	}
	return 3*sampleOf(s.refusals, ofSite, func(r *refusal) bool { return r.Kind == e }).Refusals >= len(s.refusals)
}

// belongsToLimit reports whether a refusal needs no comparison, because it belongs to a limit that is confirmed already. A limit refuses all
// requests that were under way, and may refuse an address again after its backoff. TestClusters fails without it.
func (s *site) belongsToLimit(r *refusal, scout, excused bool) bool {
	switch {
	case scout && s.showsLimit(r.Kind), s.countsDown(r):
		return true
	case r.number[ofSite] <= s.slowdown.confirmed && !r.isOfAddress(): // it was under way when its cluster was confirmed
		return true
	}
	badURL := excused || r.repeated && s.badURLs
	return r.address.reported && !badURL // the address is refused again after its backoff
}

// showsLimit reports whether the refusal of a scout, the address that tests a faster pace, is that of the limit. A denial may be that of a
// private URL, unless comparisons have shown that the limit denies.
func (s *site) showsLimit(answer classify.Kind) bool {
	shown := slices.ContainsFunc(s.refusals, func(r *refusal) bool { return r.isReported() && r.Kind == answer })
	if answer.Denies() && (!shown || !s.limitsWith(answer)) {
		return false
	}
	return !s.isNoisy(answer)
}

// isNoisy reports whether the site gives an answer so often by chance that a scout would be refused before it reaches the limit.
func (s *site) isNoisy(answer classify.Kind) bool {
	chance := func(r *refusal) bool { return r.Kind == answer && !r.isReported() && r.isChance() }
	return s.numbers(chance).Before(s.attempts).Recent.Refusals > confirmedSeries
}

// countsDown reports whether a refusal names the time until a confirmed limit allows the next page. A limiter with a window counts that time
// down, whereas the Retry-After of a bad URL or of a random error is constant.
func (s *site) countsDown(r *refusal) bool {
	if r.Overloaded || r.repeated || r.RetryAfter == 0 || r.RetryAfter > 2*s.asked {
		return false
	}
	return slices.ContainsFunc(s.refusals, func(other *refusal) bool {
		return other.isReported() && other.isCleared() && other.RetryAfter > 0 && other.RetryAfter != r.RetryAfter
	})
}

// asksMore reports whether the Retry-After of a refusal is far beyond those of the site's limit. Some sites answer single URLs with a long one.
// TestRetryAfter fails without it.
func (s *site) asksMore(r *refusal) bool { return r.RetryAfter > max(2*s.asked, firstHold) }

// limitsWith reports whether at least half of the reported refusals are of a kind, so that it is that of the limit. A site may limit with 429
// and deny its private URLs with 403.
func (s *site) limitsWith(answer classify.Kind) bool {
	reported := sampleOf(s.refusals, ofSite, (*refusal).isReported)
	same := sampleOf(s.refusals, ofSite, func(r *refusal) bool { return r.isReported() && r.Kind == answer })
	return 2*same.Refusals >= reported.Refusals
}
