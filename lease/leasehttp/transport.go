// Package leasehttp lets an HTTP client send each request through a proxy that is leased for it.
//
// A [Transport] is an [http.RoundTripper] over any [lease.Store]: give it to an [http.Client], or to whatever takes one. It
// leases a proxy for the target of a request, sends the request over a connection of its own, tells the store what came
// back, and sends it through another proxy where that may help. The lease ends with the body of the response.
package leasehttp

import (
	"errors"
	"net/http"
)

// Transport is an [http.RoundTripper] that leases a proxy for each request. It may be used by many goroutines at once, and
// has no connection and no goroutine beyond the bodies of its responses: each of them must be read to its end or closed.
//
// Each request has its own connection to the proxy, so a target cannot link two leases. The lease lasts until the whole
// response has arrived or the body is closed, and is renewed while the body is read. Each redirect is a request of its own.
//
// What came back is reported by [Config.Classify]. A request that may be repeated is sent through another proxy, at most
// [Config.Retries] times: one that never left may always be; one that did, if its method is idempotent (GET, HEAD, OPTIONS,
// TRACE, PUT and DELETE, or any with the header Idempotency-Key). A body is sent again if the request has GetBody, which
// [http.NewRequest] sees to where the body is in memory, and never otherwise. When there are no more attempts, or no other
// proxy comes free, the caller gets what came back last.
//
// A rotating proxy may be tried again, and so may one whose Retry-After has passed. If a proxy answers that it cannot reach the
// target, it is reported as failed only when another proxy gets the page.
//
// The errors are of type [*Error] and say who failed.
type Transport struct{ cfg Config }

// New makes a transport. The error names everything that is wrong with the configuration.
func New(c Config) (*Transport, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	return &Transport{c.withDefaults()}, nil
}

// RoundTrip implements [http.RoundTripper].
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL == nil || r.URL.Host == "" || r.URL.Scheme != "http" && r.URL.Scheme != "https" {
		closeBody(r)
		return nil, &Error{By: Client, Doing: "looking at the request", Err: errors.New("its URL is not an absolute one of http or https")}
	}
	n := &round{t: t, request: r, target: t.cfg.Target(r), waitLeft: t.cfg.Wait}
	n.redirector = redirector(r, n.target)
	if t.cfg.Session != nil {
		n.session = t.cfg.Session(r)
	}
	return n.run()
}

func closeBody(r *http.Request) {
	if r.Body != nil {
		_ = r.Body.Close()
	}
}
