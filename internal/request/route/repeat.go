package route

import (
	"net/http"
	"strings"

	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

// repeatOn returns what the rule of the target allows to be sent twice. The lease of a session may be old, or for another target.
func (r *Route) repeatOn(l *keeper.Lease) lease.Repeat {
	switch {
	case r.visit != nil && r.visit.Repeat != "":
		return r.visit.Repeat
	case l.Target == r.request.Target:
		return l.Pacing.Repeat
	}
	return lease.RepeatDefault
}

// mayResend reports whether a request may be sent again after the site may have received it.
func (a *attempt) mayResend(req *http.Request) bool {
	if a.repeat == lease.RepeatPOST && req.Method == http.MethodPost {
		return true
	}
	return a.repeat != lease.RepeatNone && idempotent(req)
}

// permits bound how many concurrent attempts may send one request. Any number may connect. A nil value is no bound.
type permits chan struct{}

func (p permits) areTaken() bool { return p != nil && len(p) == cap(p) }

// permitsFor returns the permits of a new attempt. Of two answers one is dropped, which loses a page if each GET advances a cursor.
// So by default only a request that can hardly name such state is hedged.
func (r *Route) permitsFor(a *attempt) permits {
	switch req := r.asked; {
	case len(r.late.all) > 0:
		return r.late.all[0].permits
	case a.repeat == lease.RepeatGET, a.repeat == lease.RepeatPOST:
		return nil
	case a.repeat == lease.RepeatNone, req.URL.RawQuery != "", req.URL.User != nil, mayHaveLogin(req.Header):
		return make(permits, 1)
	}
	return make(permits, 2)
}

// takePermit waits until the exchange may send, and reports whether it is still wanted.
func (x *exchange) takePermit() bool {
	if x.permits == nil || x.permitted.Load() {
		return true
	}
	select {
	case x.permits <- struct{}{}:
		x.permitted.Store(true)
		return true
	case <-x.ctx.Done():
		return false
	}
}

// isOnlySender reports whether the exchange keeps all others from sending.
func (x *exchange) isOnlySender() bool { return cap(x.permits) == 1 && x.permitted.Load() }

// returnPermit lets another attempt send after this one has failed, if a retry may.
func (x *exchange) returnPermit() {
	if x.sent.Load() && !x.attempt.mayResend(x.request) {
		return
	}
	held := x.permitted.Swap(false)
	if held {
		<-x.permits
	}
}

// mayHaveLogin reports whether the name of a header suggests credentials. It errs on the side of yes, unlike namesKey.
func mayHaveLogin(h http.Header) bool {
	for name := range h {
		name = strings.ToLower(name)
		for _, word := range [...]string{"auth", "cookie", "key", "secret", "session", "signature", "token"} {
			if strings.Contains(name, word) {
				return true
			}
		}
	}
	return false
}

// mayOverlap reports whether a site may work on a request twice at the same time, and is expected to answer it at once.
func mayOverlap(r *http.Request) bool {
	safe := r.Method == "" || r.Method == http.MethodGet || r.Method == http.MethodHead
	return safe && !hasBody(r) && r.Header.Get("Upgrade") == "" && r.Header.Get("Accept") != "text/event-stream"
}

// idempotent reports whether a site may see a request twice.
func idempotent(r *http.Request) bool {
	return replayable(r) || r.Method == http.MethodPut || r.Method == http.MethodDelete
}

// replayable reports whether net/http repeats a request by itself when a reused connection turns out to be closed.
func replayable(r *http.Request) bool {
	switch r.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return r.Header.Get("Idempotency-Key") != "" || r.Header.Get("X-Idempotency-Key") != ""
}
