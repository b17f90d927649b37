package route

import (
	"crypto/sha256"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/recent"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/traffic"
)

const (
	// loginMemory is how long the address of a cookie is remembered, and maxCookies how many of one message are.
	loginMemory, maxCookies = 10 * time.Minute, 16
	// anyExit stands for the address of a rotating proxy without a session, which differs with each request.
	anyExit = "(any)"
	// givenUpAfter separates a client that cancels from one that has waited in vain for a connection.
	givenUpAfter = 3 * time.Second
)

// observer collects what the diagnosis needs to know about attempts. Nothing in it changes the way of a request. The zero
// value is ready.
type observer struct {
	logins recent.Map[[sha256.Size]byte, home] // by the digest of a cookie or an Authorization

	mu      sync.Mutex
	pending map[traffic.Observation]int64
}

// home is the proxy through which a site has last accepted a credential.
type home struct {
	proxy   string
	refused bool // through another one since, in an attempt that was repeated
}

func (o *observer) add(seen traffic.Observation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pending == nil {
		o.pending = map[traffic.Observation]int64{}
	}
	if len(seen.Target) <= maxTarget && (len(o.pending) < maxPending || o.pending[seen] > 0) {
		o.pending[seen]++
	}
}

// batches takes the pending observations.
func (o *observer) batches() (all []traffic.Batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	room := 0
	for seen, count := range o.pending {
		s := seen.Suspect
		last := withRoom(&all, &room, len(seen.Target)+len(seen.Proxy)+len(s.Title)+len(s.Text)+len(s.Redirect))
		seen.Count = count
		last.Observations = append(last.Observations, seen)
	}
	o.pending = nil
	return all
}

// observeUnanswered notes an attempt without a response.
func (r *Route) observeUnanswered(a *attempt, result traffic.Result) {
	if o := r.rt.observer; o != nil {
		o.add(traffic.Observation{Target: r.request.Target, Proxy: a.Proxy, Result: result})
	}
}

// observeFailure notes an attempt that has not got through, unless the client is the cause.
func (r *Route) observeFailure(a *attempt, e *Error, took time.Duration) {
	if e.evidence == blame.Unanswered || e.evidence == blame.Unusable || e.By == Client && e.evidence == blame.None && took >= givenUpAfter {
		r.observeUnanswered(a, traffic.Failed)
	}
}

// observe notes an exchange that has ended.
func (x *exchange) observe(how ending) {
	r, a, connecting := x.route, x.attempt, x.stage.Load() < waiting
	var suspect traffic.Suspect
	if x.resp != nil && how == complete && x.observedResult() == traffic.OK {
		suspect = x.suspect()
	}
	switch o := r.rt.observer; {
	case o == nil:
	case x.resp != nil:
		o.addResponse(x, suspect)
	case x.failure != nil && (x.failure.By != Client || connecting):
		r.observeFailure(a, x.failure, time.Since(x.began))
	case a.late && connecting:
		r.observeUnanswered(a, traffic.Failed)
	case a.late && !x.last:
		r.observeUnanswered(a, traffic.Canceled)
	}
}

func (o *observer) addResponse(x *exchange, suspect traffic.Suspect) {
	r := x.route
	seen := traffic.Observation{
		Target: r.request.Target, Proxy: x.attempt.Proxy, Result: x.observedResult(), Status: x.resp.StatusCode, Suspect: suspect,
		Inspected: r.rt.cfg.Gateway && x.request.URL.Scheme == "https", Credentials: r.visit.Credentials, Session: r.request.Session != "",
	}
	if x.mark == "" {
		seen.Moved = o.moved(x)
	}
	o.add(seen)
}

// observedResult returns what the response says by itself.
func (x *exchange) observedResult() traffic.Result {
	switch {
	case x.mark != "":
		return traffic.Forbidden
	case x.attempt.Evidence == blame.None:
		return traffic.SiteError
	}
	return resultFor(x.attempt.Evidence)
}

// moved reports whether the site has last seen a credential of the request at another address, and notes the present one.
func (o *observer) moved(x *exchange) (moved bool) {
	status, here := x.resp.StatusCode, x.attempt.Proxy
	if x.attempt.Rotating && x.route.request.Session == "" {
		here = anyExit
	}
	denied := status == http.StatusUnauthorized || status == http.StatusForbidden
	if !denied && (!x.last || x.observedResult() != traffic.OK) {
		return false
	}
	note := func(credential string) {
		key := sha256.Sum256([]byte(x.route.request.Target + "\n" + strings.TrimSpace(credential)))
		o.logins.Update(key, loginMemory, func(h home) home {
			moved = moved || h.isLeftFor(here) && (!denied || !h.refused)
			return h.after(here, denied, x.last)
		})
	}
	for _, credential := range credentialsOf(x.request.Header) {
		note(credential)
	}
	sent := moved
	for _, line := range firstCookies(x.resp.Header["Set-Cookie"]) {
		cookie, _, _ := strings.Cut(line, ";")
		note(cookie)
	}
	return sent
}

func (h home) isLeftFor(proxy string) bool {
	return h.proxy != "" && (h.proxy != proxy || proxy == anyExit)
}

// after returns the home after an answer through a proxy.
func (h home) after(proxy string, denied, last bool) home {
	switch {
	case !denied:
		return home{proxy: proxy}
	case last:
		return home{} // further refusals of a revoked cookie show nothing new
	}
	return home{proxy: h.proxy, refused: true}
}

func credentialsOf(h http.Header) (all []string) {
	for _, line := range h["Cookie"] {
		all = append(all, strings.SplitN(line, ";", maxCookies)...)
	}
	return append(firstCookies(all), firstCookies(h["Authorization"])...)
}

func firstCookies(all []string) []string { return all[:min(len(all), maxCookies)] }
