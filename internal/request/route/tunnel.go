package route

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// promptEnd separates a site that turns a connection away from one that closes an unused connection, and a client that
// cancels from one that has waited in vain.
const promptEnd = 2 * time.Second

// Tunnel is a connection through a proxy to a destination.
type Tunnel struct {
	route   *Route
	to      string
	far     forward.End
	relay   *forward.Tunnel
	usage   dial.Usage
	slot    *slot
	stopped atomic.Bool
	overdue atomic.Bool  // its next request ends it
	silent  atomic.Int64 // its silence at the last call of notePause
	moved   atomic.Int64 // its bytes at that time

	requests forward.Requests
	unhold   context.CancelFunc
}

// Tunnel tries proxies until a tunnel to hostPort stands. The error is an [*Error].
func (r *Route) Tunnel(ctx context.Context, hostPort string) (*Tunnel, error) {
	t := &Tunnel{route: r, to: hostPort}
	if r.session != nil {
		r.excluded = r.session.doubtedFor(hostPort)
	}
	r.excludeDoubted(hostPort)
	var failure *Error
	r.page = r.rt.history.Page(r.request.Target, hostPort)
	r.advice = r.page.Advise()
	r.recallDrops(hostPort)
	if time.Since(r.rt.reached.Get(hostPort)) < time.Minute {
		r.advice.Once = false // the last tunnel has met only dead exits
	}
	err := r.run(ctx, func(ctx context.Context, a *attempt) (retry bool) {
		a.flow.Usage = &t.usage
		t.usage.Limit(r.rt.allowance(a))
		began := time.Now()
		if failure = t.dial(ctx, a.lease.Proxy, hostPort); failure != nil {
			r.weighSign(a, failure)
			a.Evidence = failure.evidence
			r.observeFailure(a, failure, time.Since(began))
			r.rt.meter.Close(&a.flow)
		}
		return a.Evidence != blame.None
	})
	if len(r.attempts) > 0 {
		r.end = t.close
	}
	if t.far.Conn == nil {
		if r.conclude(); len(r.attempts) > 0 {
			r.settleTunnel(hostPort, false)
		}
		return nil, cmp.Or(failure, r.unleased(ctx, err))
	}
	return t, nil
}

func (t *Tunnel) dial(ctx context.Context, proxy lease.Endpoint, hostPort string) *Error {
	rt, a := t.route.rt, t.route.last()
	bounded, cancel := context.WithTimeout(ctx, rt.tunnelTimeout(a))
	defer cancel()
	_, end := rt.span(ctx, "dial", a.Proxy)
	slot := rt.pool.occupy(ctx, a, 0)
	slot.makeRoom()
	var err error
	t.far.Conn, t.far.Ahead, err = dial.Dialer{DialContext: rt.cfg.Base.DialContext, Usage: &t.usage}.Tunnel(bounded, rt.dialProxy(proxy), hostPort)
	end(err != nil)
	if err == nil {
		t.slot = slot
		rt.noteTunnel(a)
		return nil
	}
	slot.release()
	if ended(ctx) {
		return t.route.failed(abandoned(), err)
	}
	return cmp.Or(t.route.closed(&t.usage), t.route.failed(a.dialFailure(err), err))
}

// Relay copies between the client and the destination until the tunnel or ctx ends. The attempt is judged here, by whether the
// site sends a byte: many proxies confirm a tunnel before they have connected.
func (t *Tunnel) Relay(ctx context.Context, client forward.End) {
	r, began := t.route, time.Now()
	t.connect(client)
	t.relay.Answered = func() {
		r.firstByte = time.Since(r.began)
		r.count(traffic.OK)
		t.conclude(blame.Served)
	}
	holding, unhold := context.WithCancel(context.WithoutCancel(ctx))
	defer unhold()
	t.relay.Deserted = unhold
	t.unhold, t.relay.Sending = unhold, func(message []byte, answered bool) error { return t.hold(holding, message, answered) }
	defer context.AfterFunc(ctx, t.stop)()
	defer t.watchReturn()()
	if r.session != nil {
		r.session.addTunnel(t)
		defer r.session.removeTunnel(t)
	} else {
		r.rt.room.Add(t)
		defer r.rt.room.Remove(t)
		r.rt.idle.Hold(t, r.last().lease)
		defer r.rt.idle.Hold(t, nil)
	}
	t.relay.Relay()
	t.notePause()
	switch sent, received := t.relay.Bytes(); {
	case t.unanswered(time.Since(began)):
		r.observeUnanswered(r.last(), traffic.Failed)
		r.count(traffic.Broken)
		t.conclude(blame.Unanswered)
	case sent+received == 0:
		r.result = traffic.Unused
	case received > 0 && t.relay.WasReset():
		r.result = traffic.Broken
	}
}

// unanswered reports whether a tunnel has ended without a byte that the site owed.
func (t *Tunnel) unanswered(lasted time.Duration) bool {
	switch sent, received := t.relay.Bytes(); {
	case received > 0, t.stopped.Load(), t.usage.Err() != nil:
		return false
	case lasted < promptEnd:
		return t.relay.HungUp()
	default:
		return sent > 0
	}
}

// connect makes the relay, and has its bytes counted.
func (t *Tunnel) connect(client forward.End) {
	rt, f := t.route.rt, &t.route.last().flow
	conn, bare := dial.Uncounted(t.far.Conn)
	if t.relay = rt.tunnels.New(client, forward.End{Conn: conn, Ahead: t.far.Ahead}); bare {
		f.Bypass(t.relay, len(t.far.Ahead))
	}
	f.Conn = t.relay
	rt.meter.Open(f)
}

// conclude reports no success as a rule, because the answer inside may be a ban.
func (t *Tunnel) conclude(e blame.Evidence) {
	r := t.route
	if r.last().Evidence = e; r.session != nil && e == blame.Served {
		r.session.adopt(r) // before a report takes the session off its lease
	}
	r.judge(context.Background()) // a tunnel has no page to fetch again
	r.conclude()
	r.settleTunnel(t.to, true)
}

func (t *Tunnel) close() {
	if t.far.Conn != nil {
		_ = t.far.Conn.Close()
	}
	t.slot.release()
	t.slot = nil
	r := t.route
	r.rt.meter.Close(&r.last().flow)
	r.count(resultFor(r.last().Evidence))
	r.last().release()
}

func (t *Tunnel) stop() {
	t.stopped.Store(true)
	t.relay.HangUp()
	t.unhold()
}
