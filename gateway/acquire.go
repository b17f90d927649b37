package gateway

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// storePause is the time between two calls of the store when it cannot do the waiting.
const storePause = 500 * time.Millisecond

// leaseUntried leases a proxy that is not avoided, within the remaining wait. The first call of the store does not wait: its
// answer shows whether waiting can help.
func (r *route) leaseUntried(ctx context.Context, request lease.Request) (*hold, error) {
	end := time.Now().Add(r.waitLeft)
	ctx, cancel := context.WithDeadline(ctx, end.Add(callTimeout))
	defer cancel()
	request.Selector = r.selector
	for {
		h, count, err := r.acquire(ctx, request, end)
		r.waitLeft = max(0, time.Until(end))
		none, isNone := errors.AsType[*lease.NoMatch](err)
		switch {
		case r.waitLeft == 0, isNone && !r.worthWaiting(none, count), !isNone && !unavailable(err):
			return h, err
		case isNone && count == 1 && request.Wait == 0:
			request.Wait = r.waitLeft
		case pause(ctx, min(storePause, r.waitLeft)):
			request.Wait = 0
		default:
			return nil, err
		}
	}
}

// acquire leases a proxy that is not avoided. A request cannot exclude proxies, so after an avoided one it asks for two leases,
// then three, and releases those that it does not need. It returns the last count.
//
// A wait for several leases may starve, so it waits only for the rate of the target, which the previous grant has just used up.
func (r *route) acquire(ctx context.Context, request lease.Request, end time.Time) (chosen *hold, count int, err error) {
	for request.Count = 1; request.Count <= len(r.avoided)+1; request.Count++ {
		grant, err := r.g.cfg.Store.Acquire(ctx, request)
		if request.Wait = time.Until(end); request.Count > 1 && onlyOverRate(err, request) {
			grant, err = r.g.cfg.Store.Acquire(ctx, request)
		}
		for _, l := range grant.Leases {
			if h := r.g.hold(l); chosen == nil && !slices.Contains(r.avoided, h.proxy) {
				chosen = h
			} else {
				h.release()
			}
		}
		if chosen != nil || err != nil {
			return chosen, request.Count, err
		}
		request.Wait = 0
	}
	return nil, 0, errNoOther
}

// onlyOverRate reports whether enough proxies are free for a refused request, and the rate allows it within its wait.
func onlyOverRate(err error, r lease.Request) bool {
	none, ok := errors.AsType[*lease.NoMatch](err)
	return ok && none.OverRate && none.Eligible >= r.Count && none.RetryAfter < r.Wait
}

// worthWaiting reports whether to wait after a request for count leases. Once a working proxy has answered, waiting delays that
// answer, so the route waits only for proxies that are known to come free.
func (r *route) worthWaiting(none *lease.NoMatch, count int) bool {
	switch {
	case none.Considered <= len(r.avoided):
		return false
	case len(r.failed) == len(r.attempts), none.AtCapacity+none.Eligible >= count:
		return true
	}
	return count == 1 && none.InCooldown > 0 && none.RetryAfter > 0 && none.RetryAfter < r.waitLeft
}

// unavailable reports whether the store may answer later, as after a restart or a change of leader.
func unavailable(err error) bool {
	_, unreachable := errors.AsType[net.Error](err)
	return unreachable || errors.Is(err, lease.ErrNotReady)
}
