package gateway

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// callTimeout bounds each call of the store, beyond the wait that it asks for.
const callTimeout = 10 * time.Second

// hold is a lease in use. It is renewed until its last user releases it.
type hold struct {
	g      *Gateway
	lease  lease.Lease
	proxy  string      // namespace/name
	banned atomic.Bool // its session has left it after a ban

	mu      sync.Mutex
	users   int
	lost    bool // the store has ended the lease
	renewal *time.Timer
}

// hold takes charge of a lease, with the caller as its one user.
func (g *Gateway) hold(l lease.Lease) *hold {
	h := &hold{g: g, lease: l, proxy: nameOf(l.Proxy), users: 1}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.renewal = time.AfterFunc(h.renewalInterval(), h.renew)
	return h
}

func (h *hold) renewalInterval() time.Duration { return max(h.lease.TTL/3, 100*time.Millisecond) }

// share adds a user, and reports whether the lease is still open.
func (h *hold) share() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost {
		return false
	}
	h.users++
	return true
}

// release removes a user.
func (h *hold) release() {
	h.mu.Lock()
	h.users--
	last := h.users == 0
	h.mu.Unlock()
	if last {
		h.renewal.Stop()
		_ = h.call("release", func(ctx context.Context) error { return h.g.cfg.Store.Release(ctx, h.lease.ID) })
	}
}

// renew is called by the timer. Tunnels outlive a lost lease, so that a change of leader breaks no download.
func (h *hold) renew() {
	_ = h.call("renew", func(ctx context.Context) error {
		_, err := h.g.cfg.Store.Renew(ctx, h.lease.ID, 0)
		return err
	})
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.users > 0 && !h.lost {
		h.renewal.Reset(h.renewalInterval())
	}
}

func (h *hold) report(r lease.Report) error {
	return h.call("report", func(ctx context.Context) error { return h.g.cfg.Store.Report(ctx, h.lease.ID, r) })
}

// call calls the store even if the client has left or the gateway is ending.
func (h *hold) call(name string, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	err := do(ctx)
	if errors.Is(err, lease.ErrUnknown) || errors.Is(err, lease.ErrProxyGone) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.lost = true
	} else if err != nil {
		h.g.cfg.Logger.Warn("a call of the lease store failed", "call", name, "proxy", h.proxy, "err", err)
	}
	return err
}

// nameOf returns namespace/name, or the address of a proxy without a name.
func nameOf(e lease.Endpoint) string {
	if e.Name == "" {
		return addressOf(e)
	}
	return strings.TrimPrefix(e.Namespace+"/"+e.Name, "/")
}

func addressOf(e lease.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
