package route

import (
	"crypto/sha256"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/recent"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/blockpage"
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
	pages  blockpage.Watch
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
	if e.evidence == blame.Refused || e.evidence == blame.Unusable || e.By == Client && e.evidence == blame.None && took >= givenUpAfter {
		r.observeUnanswered(a, traffic.Failed)
	}
}

// observe notes an exchange that has ended.
func (x *exchange) observe(how ending) {
	r, a, connecting := x.route, x.attempt, x.stage.Load() < waiting
	switch o := r.rt.observer; {
	case o == nil:
	case x.resp != nil:
		o.addResponse(x, how)
	case x.failure != nil && (x.failure.By != Client || connecting):
		r.observeFailure(a, x.failure, time.Since(x.began))
	case a.Late && connecting:
		r.observeUnanswered(a, traffic.Failed)
	case a.Late && !x.last:
		r.observeUnanswered(a, traffic.Canceled)
	}
}

func (o *observer) addResponse(x *exchange, how ending) {
	r := x.route
	seen := traffic.Observation{
		Target: r.request.Target, Proxy: x.attempt.Proxy, Result: x.observedResult(), Status: x.resp.StatusCode,
		Inspected: r.rt.cfg.Gateway && x.request.URL.Scheme == "https", Credentials: r.visit.Credentials, Session: r.request.Session != "",
	}
	if x.mark == "" {
		seen.Moved = o.moved(x)
	}
	if seen.Result == traffic.OK && how == complete {
		seen.Suspect = o.suspect(x)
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

// suspect describes the response if it may be a block page.
func (o *observer) suspect(x *exchange) traffic.Suspect {
	var look blockpage.Look
	switch to, err := x.resp.Location(); {
	case x.sample != nil:
		if body := x.sample.bytes(); !blockpage.IsLarge(x.resp.Header, body) || o.pages.MayReadLarge() {
			look = blockpage.LookAtPage(x.resp, body)
		}
	case err == nil && redirects(x.resp) && x.request.Method != http.MethodPost && o.pages.MayLook():
		look = blockpage.LookAtRedirect(x.resp.StatusCode, to)
	case isPage(x.resp) && !isHTML(x.resp) && o.pages.MayLook(): // an ordinary answer
	default:
		return traffic.Suspect{}
	}
	r := &x.route.request
	return o.pages.Add(blockpage.Request{Target: r.Target, Proxy: x.attempt.Proxy, URL: x.request.URL, Session: r.Session != ""}, look)
}

// isPage reports whether a response is a success with content of its own.
func isPage(resp *http.Response) bool { return resp.StatusCode/100 == 2 }

func isHTML(resp *http.Response) bool {
	return strings.Contains(strings.ToLower(resp.Header.Get("Content-Type")), "html")
}

// takeSample begins to keep the start of a page while the caller reads it, so that looking at it delays nothing.
func (x *exchange) takeSample() {
	o, method := x.route.rt.observer, x.request.Method
	if o == nil || method != "" && method != http.MethodGet || !isPage(x.resp) || !isHTML(x.resp) || !o.pages.MayLook() {
		return
	}
	x.sample = &sample{ReadCloser: x.resp.Body}
	if x.sample.keep(x.head); x.resp.Body != nil {
		x.resp.Body = x.sample
	}
}

// sample is a body that keeps its first bytes.
type sample struct {
	io.ReadCloser
	mu    sync.Mutex // the exchange may end during a read
	start []byte
}

func (s *sample) Read(b []byte) (int, error) {
	n, err := s.ReadCloser.Read(b)
	s.keep(b[:n])
	return n, err
}

func (s *sample) keep(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.start = append(s.start, b[:min(len(b), blockpage.SmallPage-len(s.start))]...)
}

func (s *sample) bytes() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.start
}
