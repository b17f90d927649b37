package blame

import (
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/limit"
)

const (
	// maxAssetHosts is how many hosts can each have a third of the pages.
	maxAssetHosts = 3
	// A trial passes with trialRefused refusals of assets, and fails when trialServed in a row are served.
	trialRefused, trialServed = 3, 4
	// With at most fewAssets for each page, one refusal is enough, and patientTrial replaces trialServed. A wrong result then costs little,
	// unlike in a browser.
	fewAssets, patientTrial = 2, 16
)

// joinedAssets says which assets belong to a site of pages. Most sites limit only their pages, so assets begin as a part of their own. Where one
// limit counts both, two paces would each have to find it, with more refusals than a site with fail2ban allows.
//
// Assets join for good when a limit is confirmed for them on the host of the pages. While the pages have no pace, a single refusal lets them join
// on trial, which slows nothing. The refusals of both then count together. The crawl TestUsualSites/fail2ban-images fails without the trial.
type joinedAssets struct {
	hosts []digest

	trial           digest // the host, or 0
	missing, served int    // the refusals that the trial still needs, and the assets that were served in a row
	patience        int    // the assets in a row that end the trial
	paced           bool   // the last answer has come at a pace
}

// has reports whether the assets of a host belong to the pages.
func (j *joinedAssets) has(host digest) bool {
	return j.trial == host || slices.Contains(j.hosts, host)
}

// review applies an answer of the site of the pages. onTrial reports whether it is for an asset on trial, and limited whether it has confirmed
// a rate limit. The result is the host whose trial has passed, or 0.
func (j *joinedAssets) review(a Answer, onTrial, limited bool) (passed digest) {
	j.paced = a.Pacing.Interval > 0
	switch {
	case onTrial && a.Throttled():
		j.missing--
		j.served = 0
	case onTrial && a.Kind.Succeeded():
		j.served++
	}
	limited = limited || j.paced // a hold may have confirmed it
	if limited && j.missing <= 0 {
		passed = j.trial
	}
	if limited || j.served >= j.patience {
		j.trial = 0
	}
	return passed
}

// placeAssets applies an answer to the part of the assets of its host.
func (v *Visit) placeAssets(a Answer, confirmed []Refusal, now time.Time) {
	limited := slices.ContainsFunc(confirmed, func(r Refusal) bool { return r.isThrottled() && !r.NeverServed })
	switch s := v.site; {
	case !strings.HasPrefix(s.part, limit.AssetPart):
		if passed := s.assets.review(a, v.asset && v.host == s.assets.trial, limited); passed != 0 {
			s.admitAssets(passed)
		}
	case limited:
		v.joinPages(confirmed, now)
	case a.Throttled():
		v.beginTrial(now)
	}
}

// joinPages moves the assets of the visit's host to its pages, together with their confirmed refusals.
func (v *Visit) joinPages(confirmed []Refusal, now time.Time) {
	pages := v.pagesOfHost(now)
	if pages == nil {
		return
	}
	pages.admitAssets(v.host)
	for i := range confirmed {
		confirmed[i].Part = pages.part
	}
}

// beginTrial takes the refusal of an asset.
func (v *Visit) beginTrial(now time.Time) {
	pages := v.pagesOfHost(now)
	if pages == nil || pages.confirmed > 0 || pages.assets.paced {
		return
	}
	pages.assets = joinedAssets{hosts: pages.assets.hosts, trial: v.host, patience: patientTrial}
	if v.site.attempts > fewAssets*pages.attempts {
		pages.assets.missing, pages.assets.patience = trialRefused-1, trialServed
	}
}

// pagesOfHost returns the site that has the pages of an asset's host, or nil.
func (v *Visit) pagesOfHost(now time.Time) *site {
	name, _ := v.h.quotas.part(v.quotaPlace(), now)
	if pages := v.target.site(name, now); pages != nil && pages.isCrawling(v.host) {
		return pages
	}
	return nil
}

// isCrawling reports whether a host has a third of the latest pages. A CDN has only a few assets whose type was unknown, and its limit is its
// own. TestAssetsKeepTheirPaceWithoutTheLimitOfThePages in package gateway fails without it.
func (s *site) isCrawling(host digest) bool {
	own := 0
	for _, p := range s.pages {
		if p.host == host {
			own++
		}
	}
	return own > 0 && maxAssetHosts*own >= len(s.pages)
}

// admitAssets makes the assets of a host part of the site for good. Its limit is then not that of one section.
func (s *site) admitAssets(host digest) {
	s.assets.hosts = withLast(s.assets.hosts, host, maxAssetHosts)
	if s.reach.host != 0 {
		s.reach = s.reach.widened(scope{host: host})
	}
	s.widened = max(s.widened, 1)
}
