// Package leasehttp lets an HTTP client send each request through a proxy that is leased for it.
//
// A [Transport] is an [http.RoundTripper] over any [lease.Store]. It leases a proxy for the target of a request, sends the
// request over a new connection, reports the outcome, and retries through another proxy if that may help. The lease ends with the
// response body.
package leasehttp

import (
	"errors"
	"net/http"
)

// Transport is an [http.RoundTripper] that leases a proxy for each request. It is safe for concurrent use. It holds connections
// and goroutines only for open response bodies, so read each body to its end or close it.
//
// Each request has its own connection to the proxy, so a target cannot link two leases. The lease lasts until the whole
// response has arrived or the body is closed, and is renewed while the body is read. Each redirect is a request of its own.
//
// [Config.Classify] decides the reported outcome. The transport retries through another proxy, at most [Config.Retries] times, if
// the request was never sent or is idempotent (GET, HEAD, OPTIONS, TRACE, PUT, DELETE, or any method with the header
// Idempotency-Key). Resending a body requires GetBody, which [http.NewRequest] sets for bodies in memory. If the attempts are
// used up or no other proxy comes free, the caller gets the last result.
//
// A rotating proxy may be tried again, and so may one whose Retry-After has passed. If a proxy answers that it cannot reach the
// target, it is reported as failed only when another proxy gets the page.
//
// The errors are of type [*Error] and say who failed.
type Transport struct{ cfg Config }

// New returns a transport. The error lists all problems of the configuration.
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
