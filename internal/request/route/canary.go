package route

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/classify"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/traffic"
)

const (
	// canaryTimeout bounds a canary request, for which the client waits.
	canaryTimeout = 8 * time.Second
	// maxCanary is how much of the answer to a canary request is read.
	maxCanary = 64 << 10
)

// canary sends the canary requests of one route: requests that no client has made, and that show whether a site refuses everything or
// only some URLs. Each uses the lease of the refused attempt, and keeps to its pace.
type canary struct {
	sender  *sender
	request *Request
	visit   history.Visit
	wait    *waitBudget
	// timeout also bounds the wait for the pace, unless it is 0.
	timeout time.Duration

	sent []traffic.Request
}

// detached returns a canary that shares no state with this one.
func (c *canary) detached() canary {
	return canary{sender: c.sender, request: c.request, visit: c.visit, wait: new(*c.wait), timeout: c.timeout}
}

// send returns what the site has answered, or None if the request could not be sent. It counts as a retry.
func (c *canary) send(ctx context.Context, refused *attempt, kind blame.Canary) classify.Kind {
	if c.timeout > 0 {
		bounded, cancel := context.WithTimeout(ctx, c.timeout)
		defer cancel()
		ctx = bounded
	}
	if pause.Ended(ctx) || refused.released.Load() {
		return classify.None
	}
	if err := admit(ctx, c.visit, refused.lease, c.request.Target, c.wait); err != nil {
		return classify.None
	}
	ctx, cancel := context.WithTimeout(ctx, canaryTimeout)
	defer cancel()

	request := *c.request
	request.http, request.isCanary = canaryRequest(c.request.http, kind), true
	request.Inspection, request.sharesLease = nil, false
	a := &attempt{proxy: refused.proxy, lease: refused.lease, began: refused.began, mayResend: true}
	a.flow.Key = refused.flow.Key
	a.released.Store(true) // the lease is that of the refused attempt
	counts := record{request: &request, attempts: &attempts{all: []*attempt{a}}, began: time.Now()}

	x := c.sender.open(ctx, &request, a)
	defer x.abort() // after a panic
	x.send(nil, false)
	a.setResult(x.receive(1))
	x.discard(maxCanary)

	c.sender.meter.Count(a.flow.Key, traffic.Counts{Retries: 1})
	c.sender.faults.countRefusal(a)
	counts.noteResponse(x.reply)
	counts.result = resultFor(a.result.Kind)
	c.sent = append(c.sent, counts.summary())
	c.sender.cfg.Logger.Debug("a canary request was sent", "target", request.Target, "proxy", a.proxy, "status", a.result.Status)
	return a.result.Kind
}

// canaryRequest returns the canary request for a refused one. It has no header that may hold a cookie or a key.
func canaryRequest(refused *http.Request, kind blame.Canary) *http.Request {
	to := &url.URL{Scheme: refused.URL.Scheme, Host: refused.URL.Host, Path: "/"}
	first, more, _ := strings.Cut(strings.TrimPrefix(refused.URL.Path, "/"), "/")
	if kind == blame.Section && more != "" {
		to.Path = "/" + first + "/"
	}
	header := http.Header{}
	for _, name := range [...]string{"User-Agent", "Accept", "Accept-Encoding", "Accept-Language"} {
		if values, ok := refused.Header[name]; ok {
			header[name] = values
		}
	}
	return &http.Request{Method: http.MethodGet, URL: to, Host: refused.Host, ProtoMajor: refused.ProtoMajor, Header: header}
}
