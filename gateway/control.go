package gateway

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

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
	switch {
	case fromPage(r.Header):
		return &refusal{status: http.StatusForbidden, kind: "http_request_denied", text: controlHost + " does not answer web pages"}
	case u.session == "":
		return badRequest("%s answers about a session: log in with the user name session=NAME", controlHost)
	}
	s := cmp.Or(g.sessions.find(u), new(session))
	h, failure := s.state()
	if r.Method != http.MethodGet || r.URL.Path != "/" {
		if err := takeReport(r, u, s, h); err != nil {
			return err
		}
	}
	state := sessionState{Session: u.session, LastFailure: failure}
	if h != nil {
		state.Proxy, state.LeaseID, state.Target = h.proxy, h.lease.ID, h.lease.Target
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

func takeReport(r *http.Request, u user, s *session, h *hold) error {
	outcome := lease.Outcome(strings.TrimPrefix(r.URL.Path, "/"))
	target := strings.ToLower(r.URL.Query().Get("target"))
	switch {
	case r.Method != http.MethodPost || !slices.Contains([]lease.Outcome{lease.Banned, lease.RateLimited, lease.Failed, lease.OK}, outcome):
		return &refusal{status: http.StatusNotFound, kind: "http_request_error", text: "use GET /, or POST /banned, /rate_limited, /failed or /ok"}
	case len(target) > maxValue:
		return badRequest("target must have at most %d bytes", maxValue)
	case h == nil:
		return &refusal{status: http.StatusConflict, kind: "http_request_error", text: "the session has no proxy to report on"}
	}
	report := lease.Report{Outcome: outcome, Target: cmp.Or(target, u.target, h.lease.Target)}
	err := h.report(report)
	s.apply(h, report)
	if err != nil {
		return fmt.Errorf("the fleet has not recorded the report: %w", err)
	}
	return nil
}
