package route

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/recent"
)

// permits bound how many concurrent attempts may send one request. Any number may connect. A nil value is no bound.
type permits chan struct{}

func (p permits) areTaken() bool { return p != nil && len(p) == cap(p) }

// sendTimes has the latest request through each paced proxy.
type sendTimes = recent.Map[proxyTarget, sending]

type sending struct{ granted, sent time.Time }

// sendGate decides when an attempt that has its connection may write its request. It implements [upstream.Hooks].
//
// The attempt needs a permit of the [race]. It then keeps the interval of a paced proxy between the moments at which requests are
// sent. The store keeps that between grants, but a request that had to connect first would arrive together with the next ones.
type sendGate struct {
	attempt *attempt
	exits   *exits

	permits   permits
	permitted atomic.Bool // it holds one

	times    *sendTimes
	key      proxyTarget
	interval time.Duration // or 0
	timeout  time.Duration // as in Config
}

func (g *sendGate) TunnelOpened() { g.exits.noteTunnel(g.attempt) }

func (g *sendGate) ExpectedDelay() time.Duration { return g.delayAfter(g.times.Get(g.key)) }

func (g *sendGate) BeforeWrite(ctx context.Context) (delay time.Duration, wanted bool) {
	wanted = g.takePermit(ctx)
	if !wanted || g.interval == 0 {
		return 0, wanted
	}
	g.times.Update(g.key, g.interval+g.timeout, func(last sending) sending {
		delay = g.delayAfter(last)
		return sending{g.attempt.Began, time.Now().Add(delay)}
	})
	return delay, true
}

// delayAfter returns the wait after a request. The interval may have shrunk since its grant, so the time between the grants bounds it.
func (g *sendGate) delayAfter(last sending) time.Duration {
	gap := min(g.interval, g.attempt.Began.Sub(last.granted).Abs())
	return max(time.Until(last.sent.Add(gap)), 0)
}

// takePermit waits until the attempt may send, and reports whether it is still wanted.
func (g *sendGate) takePermit(ctx context.Context) bool {
	if g.permits == nil || g.permitted.Load() {
		return true
	}
	select {
	case g.permits <- struct{}{}:
		g.permitted.Store(true)
		return true
	case <-ctx.Done():
		return false
	}
}

// Failed lets another attempt send, if a retry would be allowed to.
func (g *sendGate) Failed(sent bool) {
	if sent && !g.attempt.MayResend {
		return
	}
	held := g.permitted.Swap(false)
	if held {
		<-g.permits
	}
}

// isOnlySender reports whether the attempt keeps all others from sending.
func (g *sendGate) isOnlySender() bool { return cap(g.permits) == 1 && g.permitted.Load() }
