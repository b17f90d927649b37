package gateway

import (
	"context"
	"time"
)

// handoverTime is how long a wait expects the slot of a client that it has dismissed. Another wait may get that slot.
const handoverTime = 10 * time.Millisecond

// takeSlot waits for room for a client, and reports whether there is some. After each second it dismisses all clients that are
// between two requests, because busy ones would keep their slots for ever.
func (g *Gateway) takeSlot(ctx context.Context) bool {
	return g.awaitSlot(ctx, nil, func() {
		if g.full.due() {
			g.cfg.Logger.Warn("the connection limit of the gateway is reached: new clients wait; raise --gateway-max-connections (in Go, MaxConnections), or start further gateways",
				"limit", g.cfg.MaxConnections)
		}
		g.idle.dismissUsed()
	}) != nil
}

// streamSlot waits for room for a stream, which needs a connection to a proxy. One stream at a time uses the slot of its client, so
// each client makes progress. The caller frees the slot by receiving from the result, which is nil if ctx has ended.
func (g *Gateway) streamSlot(ctx context.Context, in *inspection) <-chan struct{} {
	if tryToFill(in.ownSlot) {
		return in.ownSlot
	}
	return g.awaitSlot(ctx, in.ownSlot, func() {})
}

// awaitSlot takes a slot of the gateway or another one, which may be nil, and returns its channel, or nil if ctx has ended. It makes
// room if it can, and calls overdue after each second.
func (g *Gateway) awaitSlot(ctx context.Context, other chan struct{}, overdue func()) <-chan struct{} {
	if tryToFill(g.slots) { // the usual case needs no timer
		return g.slots
	}
	taken := make(chan chan struct{})
	go func() { // one wait keeps its place among the others
		select {
		case g.slots <- struct{}{}:
			taken <- g.slots
		case other <- struct{}{}:
			taken <- other
		case <-ctx.Done():
			taken <- nil
		}
	}()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		var again <-chan time.Time
		if g.idle.dismissOldest() {
			again = time.After(handoverTime)
		}
		select {
		case <-again:
		case slot := <-taken:
			return slot
		case <-tick.C:
			overdue()
		}
	}
}

func tryToFill(slots chan<- struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// vacate gives up the slot of the client, unless it has already.
func (c *client) vacate() {
	if !c.vacated.Swap(true) {
		<-c.gateway.slots
	}
}
