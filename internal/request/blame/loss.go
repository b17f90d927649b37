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
	for _, r := range slices.Backward(s.refusals) {
		if r.url == v.url {
			answer, suspicion = r.answerName(), s.suspicionAbout(r)
			break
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

// suspicionAbout returns the end of the reason for a loss. A bad URL stays refused, while the addresses that have tried it go on getting pages.
// At a limit, the URL works later.
func (s *site) suspicionAbout(last *refusal) string {
	var alike, passed, ofURLs int
	for _, r := range s.refusals {
		if r.Kind != last.Kind || r.Overloaded != last.Overloaded || r.isOfAddress() {
			continue
		}
		alike++
		if r.isCleared() {
			passed++
		} else if r.outlastsPage() {
			ofURLs++
		}
	}
	switch {
	case ofURLs > passed+1:
		return "; the site serves other pages, so some URLs may be the cause, which --access-log-urls shows"
	case 2*passed > alike && last.Kind != classify.Unanswered:
		return "; other URLs worked after that answer, which may be a rate limit or chance"
	}
	return ""
}

// outlastsPage reports whether a URL was refused repeatedly, at an address that needed no backoff for its next page.
func (r *refusal) outlastsPage() bool {
	return r.repeated && !r.isReported() && r.address.lastPage > r.number[ofSite]
}
