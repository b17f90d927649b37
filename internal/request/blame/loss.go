package blame

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// servesWithin is how recent a page must be to show that a site serves other URLs.
const servesWithin = 10 * time.Second

// isLost reports whether a request has ended with a refusal, or with another failure in spite of retries.
func isLost(attempts []Attempt) bool {
	if len(attempts) == 0 || slices.ContainsFunc(attempts, func(a Attempt) bool { return a.Kind.Succeeded() }) {
		return false
	}
	last := attempts[len(attempts)-1].Kind
	return last.Refuses() || last.Ambiguous() && len(attempts) > 1
}

// recordLoss tells the user about a lost request. A few of those make no finding.
func (v *Visit) recordLoss(attempts []Attempt) {
	now := v.lock()
	defer v.unlock()
	s, answer, suspicion := v.site, "a refusal or an error", ""
	for _, r := range s.refusals {
		if r.url == v.url {
			answer, suspicion = r.answerName(), s.suspicionAbout(r)
		}
	}
	if now.Sub(s.canary.lastPage) > servesWithin {
		suspicion = ", while no page arrived"
		if attempts[len(attempts)-1].Kind == classify.SiteError {
			suspicion += ", so the site may be down"
		}
	}
	s.log.Act(decision.GaveUp, decision.Because("after %v, on a request that got %s"+suspicion, decision.N(len(attempts), "attempt"), answer))
}

// suspicionAbout returns the end of the reason for a loss. URLs that have worked after the same answer speak for a limit.
func (s *site) suspicionAbout(last *refusal) string {
	passes := s.totals.cleared[last.Kind] > 0
	switch {
	case s.badURLs && last.repeated && !last.isReported() && (!passes || !s.slowdown.hasLimit()):
		return "; the site serves other pages, so some URLs may be the cause"
	case passes && last.Kind == classify.Limited && !last.Overloaded:
		return ", which may be a rate limit"
	}
	return ""
}
