package route

import (
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
)

// awaitInterval keeps the interval of a paced proxy between the moments at which requests are sent. The store keeps it between
// grants, but a request that had to connect first would arrive together with the next ones.
func (x *exchange) awaitInterval() {
	r, interval := x.route, x.interval()
	if interval == 0 {
		return
	}
	var wait time.Duration
	r.rt.sent.Update(proxyTarget{x.attempt.Proxy, r.request.Target}, interval+r.rt.cfg.Timeout, func(last sending) sending {
		wait = x.spacingAfter(last)
		return sending{x.attempt.began, time.Now().Add(wait)}
	})
	if wait > 0 {
		x.clock.Reset(wait + r.rt.cfg.Timeout)
		x.connected.Store(int64(time.Since(x.began) + wait))
		pause.For(x.ctx, wait)
	}
}

// interval returns the interval that awaitInterval keeps, or 0. A shared lease knows only the pace at its grant.
func (x *exchange) interval() time.Duration {
	if x.route.session != nil || x.attempt.lease.Target != x.route.request.Target {
		return 0
	}
	return x.attempt.lease.Pacing.Interval
}

// spacingAfter returns the wait after a request. The interval may have shrunk since its grant, so the time between the grants bounds it.
func (x *exchange) spacingAfter(last sending) time.Duration {
	gap := min(x.interval(), x.attempt.began.Sub(last.granted).Abs())
	return max(time.Until(last.sent.Add(gap)), 0)
}

// expectedSpacing returns for how long awaitInterval would wait now.
func (x *exchange) expectedSpacing() time.Duration {
	return x.spacingAfter(x.route.rt.sent.Get(proxyTarget{x.attempt.Proxy, x.route.request.Target}))
}

// sending is the latest request through a paced proxy.
type sending struct{ granted, sent time.Time }
