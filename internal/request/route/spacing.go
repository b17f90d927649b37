package route

import (
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
)

// awaitInterval keeps the interval of a paced proxy between the moments at which requests are sent. The store keeps it between
// grants, but a request that had to connect first would arrive together with the next ones.
func (x *exchange) awaitInterval() {
	r, interval := x.route, x.attempt.lease.Pacing.Interval
	if interval == 0 || r.session != nil || x.attempt.lease.Target != r.request.Target { // a shared lease knows only the pace at its grant
		return
	}
	var wait time.Duration
	r.rt.sent.Update(proxyTarget{x.attempt.Proxy, r.request.Target}, interval+r.rt.cfg.Timeout, func(last sending) sending {
		now, granted := time.Now(), x.attempt.began
		// The interval may have shrunk since the last grant, so the time between the grants bounds it.
		wait = max(last.sent.Add(min(interval, granted.Sub(last.granted).Abs())).Sub(now), 0)
		return sending{granted, now.Add(wait)}
	})
	if wait > 0 {
		x.clock.Reset(wait + r.rt.cfg.Timeout)
		x.connected.Store(int64(time.Since(x.began) + wait))
		pause.For(x.ctx, wait)
	}
}

// sending is the latest request through a paced proxy.
type sending struct{ granted, sent time.Time }
