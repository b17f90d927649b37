package leasehttp

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// attempt is one request through one proxy. It has a lease, and connections that are closed with it.
type attempt struct {
	*result
	round   *round
	t       *Transport
	request *http.Request // the caller's
	proxy   lease.Endpoint
	target  string
	number  int

	ctx    context.Context
	cancel context.CancelCauseFunc
	clock  *time.Timer // cancels the attempt after Config.Timeout of silence
	stage  atomic.Int32
	body   *requestBody // of the request, or nil
	conns  connSet
	finish sync.Once
}

// The stages of an attempt, in the order in which it passes through them.
const (
	preparing int32 = iota
	dialling        // the proxy
	asking          // the proxy, for the target
	securing        // the connection to the target
	waiting         // for the response: the request has left, or parts of it
	receiving       // the body of the response
)

func newAttempt(n *round, l lease.Lease) *attempt {
	a := &attempt{
		t: n.t, request: n.request, proxy: l.Proxy, target: n.target, number: n.attempts + 1,
		round: n, result: &result{held: n.t.hold(n.request, l)},
	}
	ctx, cancel := context.WithCancelCause(n.request.Context())
	a.cancel = cancel
	a.clock = time.AfterFunc(n.t.cfg.Timeout, func() { cancel(silence{n.t.cfg.Timeout}) })
	a.ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		TLSHandshakeStart: func() {
			if a.socks() { // otherwise the first handshake may be with the proxy
				a.reach(securing)
			}
		},
		GotConn: func(httptrace.GotConnInfo) { a.reach(waiting) },
	})
	return a
}

// reach notes how far the attempt has come.
func (a *attempt) reach(stage int32) {
	for now := a.stage.Load(); now < stage && !a.stage.CompareAndSwap(now, stage); now = a.stage.Load() {
	}
}

// sent reports whether the target may have seen the request.
func (a *attempt) sent() bool { return a.stage.Load() >= waiting }

// run sends the request with a body, classifies the response or the *Error, and reports it. It ends the lease unless more of
// the response's body is to be read.
func (a *attempt) run(body io.ReadCloser) (*http.Response, error) {
	done := a.held.use()
	resp, head, err := a.exchange(body)
	done()
	a.verdict = a.t.cfg.Classify(resp, head, err)
	report := a.round.judge(a, resp, err)
	a.round.count(a, report)
	switch {
	case err != nil:
		a.t.cfg.Logger.Debug("An attempt failed", "proxy", nameOf(a.proxy), "target", a.target, "error", err)
		a.end(report)
		return nil, err
	case resp.Body == nil:
		a.end(report)
		resp.Body = bufferedBody(head)
	case report.Outcome == lease.OK: // reported at the end of the body, which may still break off
		resp.Body = a.streamedBody(head, resp.Body, report)
	default:
		a.held.report(report)
		resp.Body = a.streamedBody(head, resp.Body, lease.Report{})
	}
	return resp, nil
}

// exchange sends the request, and returns the response with the first bytes of its body. The response has no Body if those
// are all.
func (a *attempt) exchange(body io.ReadCloser) (*http.Response, []byte, error) {
	sent := a.request.WithContext(a.ctx)
	sent.Body = body
	if body != nil && body != http.NoBody {
		a.body = &requestBody{ReadCloser: body}
		sent.Body = a.body
		// net/http waits for a read of the body that is under way, whatever happens: closing it ends the read.
		context.AfterFunc(a.ctx, func() { _ = a.body.Close() })
	}
	resp, err := a.transport().RoundTrip(sent)
	a.clock.Stop()
	if err == nil {
		err = a.refused(resp)
	}
	if err != nil {
		return nil, nil, a.newError(err)
	}
	resp.Request = a.request.WithContext(context.WithValue(a.request.Context(), resultKey{}, a.result))
	a.reach(receiving)
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return resp, nil, nil
	}
	head, err := io.ReadAll(io.LimitReader(&timedReader{a, resp.Body}, int64(a.t.cfg.Buffer)))
	if err != nil {
		return nil, nil, a.newError(err)
	}
	if len(head) < a.t.cfg.Buffer || resp.Body == http.NoBody {
		_ = resp.Body.Close()
		resp.Body = nil
	}
	return resp, head, nil
}

// transport returns a transport for this attempt alone, so that no connection outlives the lease or links it to another.
func (a *attempt) transport() *http.Transport {
	tr := a.t.cfg.Base.Clone()
	tr.Proxy = http.ProxyURL(a.proxy.RevealURL())
	dial := tr.DialContext
	tr.DialContext = func(_ context.Context, network, address string) (net.Conn, error) {
		a.reach(dialling)
		c, err := dial(a.ctx, network, address) // not with the context of net/http, which may outlive the attempt
		if err != nil {
			return nil, err
		}
		a.reach(asking)
		return c, a.conns.add(c)
	}
	further := tr.OnProxyConnectResponse
	tr.OnProxyConnectResponse = func(ctx context.Context, proxyURL *url.URL, req *http.Request, resp *http.Response) error {
		if resp.StatusCode != http.StatusOK {
			return &refusal{resp.StatusCode, resp.Status}
		}
		if further != nil {
			if err := further(ctx, proxyURL, req, resp); err != nil {
				return err
			}
		}
		a.reach(securing)
		return nil
	}
	if tr.TLSClientConfig == nil {
		tr.TLSClientConfig = &tls.Config{}
	}
	tr.TLSClientConfig.ClientSessionCache = nil // a resumed session would tie two proxies together
	return tr
}

// relayed reports whether the proxy reads the request, and answers for a target that it cannot reach.
func (a *attempt) relayed() bool { return a.request.URL.Scheme == "http" && !a.socks() }

// socks reports whether the proxy speaks SOCKS5. With both schemes net/http lets the proxy resolve names.
func (a *attempt) socks() bool { return a.proxy.Scheme == "socks5" || a.proxy.Scheme == "socks5h" }

// refused returns an error for a response that comes from the proxy and not from the target, as far as proxies say so.
func (a *attempt) refused(resp *http.Response) error {
	if !a.relayed() {
		return nil
	}
	if resp.StatusCode == http.StatusProxyAuthRequired || isProxyError(resp) {
		_ = resp.Body.Close()
		return &refusal{resp.StatusCode, resp.Status}
	}
	return nil
}

// end closes the connections and releases the lease. Only the first call counts.
func (a *attempt) end(r lease.Report) {
	a.finish.Do(func() {
		a.clock.Stop()
		a.cancel(net.ErrClosed)
		a.conns.close()
		a.held.end(r)
	})
}

// newError wraps an error with the party that failed.
func (a *attempt) newError(err error) *Error {
	by, doing := a.failedParty(err)
	e := &Error{By: by, Doing: doing, Proxy: nameOf(a.proxy), Target: a.target, Attempts: a.number, Err: err}
	if r, ok := errors.AsType[*refusal](err); ok {
		e.Status = r.status
	}
	if cause, silent := errors.AsType[silence](context.Cause(a.ctx)); silent {
		e.Err = cause
	}
	return e
}

func (a *attempt) failedParty(err error) (Party, string) {
	if a.request.Context().Err() != nil {
		return Client, "giving up"
	}
	if a.body != nil && a.body.broken.Load() {
		return Client, "reading the body of the request"
	}
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.by(), "asking the proxy for the target"
	}
	switch a.stage.Load() {
	case preparing:
		return Client, "preparing the request"
	case dialling:
		return Proxy, "connecting to the proxy"
	case asking:
		return Proxy, "asking the proxy for the target"
	case securing:
		return Target, "securing the connection"
	case waiting:
		if a.relayed() && !timedOut(err) && !timedOut(context.Cause(a.ctx)) {
			return Proxy, "waiting for the response" // it would answer for a target that hangs up
		}
		return Target, "waiting for the response"
	}
	return Target, "reading the body"
}
