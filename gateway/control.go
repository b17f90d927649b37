package gateway

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/request/quota"
	"github.com/proxyfleet/fleet/internal/request/route"
	"github.com/proxyfleet/fleet/lease"
)

// controlHost is the host at which the gateway itself answers. RFC 6761 reserves its top-level domain.
const controlHost = "proxyfleet.invalid"

// sessionState is the answer of controlHost.
type sessionState struct {
	Session     string `json:"session"`
	Proxy       string `json:"proxy,omitempty"`
	LeaseID     string `json:"leaseID,omitempty"`
	Target      string `json:"target,omitempty"`
	LastFailure string `json:"lastFailure,omitempty"`
}

// serveControl describes a session, or takes a report on it. It returns an error only if the client has had no answer.
func (g *Gateway) serveControl(w http.ResponseWriter, r *http.Request, u user) error {
	switch err := g.checkRevoked(u); {
	case err != nil:
		return u.rejected(err, controlHost, false)
	case fromPage(r.Header):
		return &refusal{status: http.StatusForbidden, kind: "http_request_denied", text: controlHost + " does not answer web pages"}
	case u.session == "":
		return badRequest("%s answers about a session: log in with the user name session=NAME", controlHost)
	}
	s := g.router.Session(route.Request{Selector: u.selector, Session: u.owner.Scope(u.session)})
	l, failure := s.State()
	if r.Method != http.MethodGet || r.URL.Path != "/" {
		if err := takeReport(r, u, s); err != nil {
			return err
		}
	}
	state := sessionState{Session: u.session, LastFailure: failure}
	if l.ID != "" {
		state.Proxy, state.LeaseID, state.Target = l.Proxy.FullName(), l.ID, l.Target
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(state)
	return nil
}

// fromPage reports whether a web page has caused a request. A page must not report its own proxy.
func fromPage(h http.Header) bool {
	return h["Origin"] != nil || !slices.Contains([]string{"", "none", "same-origin"}, h.Get("Sec-Fetch-Site"))
}

func takeReport(r *http.Request, u user, s *route.Session) error {
	outcome := lease.Outcome(strings.TrimPrefix(r.URL.Path, "/"))
	target := strings.ToLower(r.URL.Query().Get("target"))
	retryAfter := quota.RetryAfter(r.Header, time.Now())
	switch {
	case r.Method != http.MethodPost || !slices.Contains([]lease.Outcome{lease.Banned, lease.RateLimited, lease.Failed, lease.OK}, outcome):
		return &refusal{status: http.StatusNotFound, kind: "http_request_error", text: "use GET /, or POST /banned, /rate_limited, /failed or /ok"}
	case retryAfter == 0 && r.Header.Get("Retry-After") != "":
		return badRequest("Retry-After must be seconds or an HTTP date")
	case len(target) > maxValue:
		return badRequest("target must have at most %d bytes", maxValue)
	}
	switch err := s.Report(u.name(), lease.Report{Outcome: outcome, Target: cmp.Or(target, u.target), RetryAfter: retryAfter}); {
	case errors.Is(err, route.ErrNoLease):
		return &refusal{status: http.StatusConflict, kind: "http_request_error", text: err.Error()}
	case err != nil:
		return fmt.Errorf("the fleet has not recorded the report: %w", err)
	}
	return nil
}
