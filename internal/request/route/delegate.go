package route

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/recent"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// openLife is how long a delegate waits for the result of an attempt, and endedLife for its retry or its redirect.
	openLife, endedLife = time.Hour, 10 * time.Minute
	// canaryTimeout bounds a canary request, for which the client's call waits.
	canaryTimeout = 8 * time.Second
)

// Delegate runs the routes of clients that send their requests themselves, so that these need no rule of their own. It sends only
// the canary requests. It remembers 16,384 open attempts, and as many that have ended without a page. It is safe for concurrent use.
type Delegate struct {
	rt          *Router
	open, ended recent.Map[string, *delegated] // by the ID of the lease
}

// delegated is an attempt of such a client.
type delegated struct {
	x      *exchange
	finish sync.Once
	result Verdict
}

// Described is a request that a client is about to send.
type Described struct {
	// Request stands for it. It has digests in the place of query, cookies and keys, and no body.
	Request *http.Request
	// Key tells it from all other requests.
	Key string
	// Retries is as in [Config].
	Retries int
	// RetryOf is the lease of its last attempt, if any.
	RetryOf string
}

// Assignment is the lease for an attempt, with the block-page matchers of its target.
type Assignment struct {
	Lease lease.Lease
	Moved bool
	Signs lease.Signs
}

// NewDelegate returns a delegate for a store in this process.
func NewDelegate(store lease.Store, log *slog.Logger) *Delegate {
	base := &http.Transport{DialContext: (&net.Dialer{Timeout: canaryTimeout}).DialContext, ForceAttemptHTTP2: true}
	return &Delegate{rt: New(Config{Store: store, DialTimeout: canaryTimeout, Timeout: canaryTimeout, Base: base, Reuse: "off", Logger: log})}
}

// Acquire waits until a request may be sent, and leases a proxy. The error is a [*HeldError], or that of the store.
func (d *Delegate) Acquire(ctx context.Context, asked lease.Request, described Described) (Assignment, error) {
	r, last := d.routeFor(asked, described)
	r.request.Wait = asked.Wait
	r.pause = min(r.pause, asked.Wait)
	r.ttl = asked.TTL
	r.requestID = asked.ID
	a, err := r.nextAttempt(ctx)
	if err != nil {
		if last != nil {
			last.concludeDelegated()
		}
		return Assignment{}, err
	}
	a.lease.HandOver()
	r.signs = d.rt.signs.Of(ctx, r.request.Target)
	r.visit.Begin(a.lease.Lease)

	x := &exchange{route: r, attempt: a, began: time.Now()}
	x.request = r.asked.WithContext(context.WithValue(context.Background(), exchangeKey{}, x))
	assigned := Assignment{a.lease.Lease, r.moved, r.signs}
	d.open.Set(a.lease.ID, &delegated{x: x}, openLife, always)
	return assigned, nil
}

// routeFor returns the route that a retry continues, with its last exchange, or else a new route.
func (d *Delegate) routeFor(asked lease.Request, described Described) (*Route, *exchange) {
	last := d.ended.Take(described.RetryOf)
	if last != nil && last.result.Retry {
		return last.x.route, last.x
	}
	r, _ := d.rt.Begin(Request{ // it fails only for a gateway
		Selector: asked.Selector, Target: asked.Target, Session: asked.Session, Client: asked.Client, Wait: asked.Wait,
	})
	r.retries = described.Retries
	if asked.Session == "" {
		r.follows = asked.Follows
	}
	redirect := d.ended.Take(asked.Follows)
	if redirect != nil && redirect.x.attempt.Evidence == blame.Redirected && redirect.x.hops() < maxHops {
		described.Request.Response = redirect.x.resp
	}
	r.beginHTTP(described.Request, described.Key)
	return r, nil
}

// maxHops bounds the chain of redirects that a delegate keeps.
const maxHops = 10

// hops counts the redirects that have led to the exchange.
func (x *exchange) hops() (n int) {
	for resp := x.request.Response; resp != nil; resp = resp.Request.Response {
		n++
	}
	return n
}

// Finish takes the result of an attempt, and releases its lease. It is safe to repeat. The verdict says what the result is by itself,
// and whether the client should try again.
func (d *Delegate) Finish(ctx context.Context, id string, seen Seen) (Verdict, error) {
	attempt := cmp.Or(d.open.Get(id), d.ended.Get(id))
	if attempt == nil { // as after a change of leader
		return seen.verdictAlone(), d.rt.cfg.Store.Release(ctx, id)
	}
	attempt.finish.Do(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), canaryTimeout)
		defer cancel()
		attempt.result = attempt.x.finishDelegated(ctx, seen)
		if attempt.x.attempt.Evidence != blame.Served {
			d.ended.Set(id, attempt, endedLife, always)
		}
		d.open.Take(id)
	})
	return attempt.result, nil
}

// finishDelegated takes the steps that follow an attempt in [Route.RoundTrip].
func (x *exchange) finishDelegated(ctx context.Context, seen Seen) Verdict {
	r := x.route
	x.see(seen)
	r.judge(ctx)
	for _, canary := range r.canaries {
		r.rt.cfg.Logger.Info("a canary request was sent", "client", canary.Client, "target", canary.Target, "proxy", canary.Proxy, "status", canary.Status)
	}
	r.canaries = nil
	retry := x.mayRetry() && r.goesOn(context.WithoutCancel(ctx), x.attempt)
	x.last = !retry
	x.observe(complete)
	if !retry {
		x.concludeDelegated()
	}
	return Verdict{x.verdict.Outcome, retry}
}

func (x *exchange) concludeDelegated() {
	x.route.concludeHTTP(x)
	x.route.count(x.resultAfter(complete))
	x.endLease(complete)
}
