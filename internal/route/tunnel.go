package route

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/blame"
	"github.com/proxyfleet/fleet/internal/dial"
	"github.com/proxyfleet/fleet/internal/forward"
	"github.com/proxyfleet/fleet/internal/keeper"
	"github.com/proxyfleet/fleet/lease"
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
	stopped atomic.Bool

	requests forward.Requests
	unhold   context.CancelFunc
}

// Tunnel tries proxies until a tunnel to hostPort stands. The error is an [*Error].
func (r *Route) Tunnel(ctx context.Context, hostPort string) (*Tunnel, error) {
	t := &Tunnel{route: r, to: hostPort}
	if r.session != nil {
		r.excluded = r.session.doubtedFor(hostPort)
	}
	var failure *Error
	err := r.run(ctx, hostPort, func(a *attempt) (retry bool) {
		if failure = t.dial(ctx, a.lease.Proxy, hostPort); failure != nil {
			a.Evidence = failure.evidence
		}
		return a.Evidence != blame.None
	})
	if len(r.attempts) > 0 {
		r.end = t.close
	}
	if t.far.Conn == nil {
		r.conclude()
		return nil, cmp.Or(failure, r.unleased(ctx, err))
	}
	return t, nil
}

func (t *Tunnel) dial(ctx context.Context, proxy lease.Endpoint, hostPort string) *Error {
	rt := t.route.rt
	bounded, cancel := context.WithTimeout(ctx, rt.cfg.DialTimeout)
	defer cancel()
	var err error
	switch t.far.Conn, t.far.Ahead, err = (dial.Dialer{DialContext: rt.cfg.Base.DialContext}).Tunnel(bounded, rt.dialProxy(proxy), hostPort); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return t.route.failed(abandoned(), err)
	}
	return t.route.failed(dialFailure(err), err)
}

// Relay copies between the client and the destination until the tunnel or ctx ends. The attempt is judged here, by whether the
// site sends a byte: many proxies confirm a tunnel before they have connected.
func (t *Tunnel) Relay(ctx context.Context, client forward.End) {
	r, began := t.route, time.Now()
	t.relay = r.rt.tunnels.New(client, t.far)
	t.relay.Answered = func() { t.conclude(blame.Served) }
	holding, unhold := context.WithCancel(context.WithoutCancel(ctx))
	defer unhold()
	t.unhold, t.relay.Sending = unhold, func(message []byte, answered bool) error { return t.hold(holding, message, answered) }
	defer context.AfterFunc(ctx, t.stop)()
	if r.session != nil {
		r.session.addTunnel(t)
		defer r.session.removeTunnel(t)
	} else {
		r.rt.room.add(t)
		defer r.rt.room.remove(t)
	}
	t.relay.Relay()
	if t.unanswered(time.Since(began)) {
		t.conclude(blame.Refused)
	}
}

// unanswered reports whether a tunnel has ended without a byte that the site owed.
func (t *Tunnel) unanswered(lasted time.Duration) bool {
	switch sent, received := t.relay.Bytes(); {
	case received > 0, t.stopped.Load():
		return false
	case lasted < promptEnd:
		return t.relay.HungUp()
	default:
		return sent > 0
	}
}

// conclude reports no success as a rule, because the answer inside may be a ban. The store needs one to move a session.
func (t *Tunnel) conclude(e blame.Evidence) {
	r := t.route
	if r.last().Evidence = e; r.session != nil && e == blame.Served {
		r.session.adopt(r)
	}
	r.judge()
	r.conclude()
	switch s := r.session; {
	case s == nil:
	case e == blame.Refused:
		s.countDeadTunnel(r.last().lease, t.to)
	case s.confirm(r.last().lease):
		r.report(r.last(), lease.OK)
	}
}

func (t *Tunnel) close() {
	if t.far.Conn != nil {
		_ = t.far.Conn.Close()
	}
	t.route.last().release()
}

func (t *Tunnel) stop() {
	t.stopped.Store(true)
	t.relay.Stop()
	t.unhold()
}

func (t *Tunnel) idleness() (l *keeper.Lease, idle time.Duration, connected bool) {
	if idle = t.relay.Idle(); idle < minIdle || t.stopped.Load() {
		return nil, 0, true
	}
	return t.route.last().lease, idle, true
}

func (t *Tunnel) yield() {
	if l, _, _ := t.idleness(); l != nil {
		t.stop()
	}
}
