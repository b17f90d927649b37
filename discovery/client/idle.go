package client

import (
	"context"
	"net/http"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
	"github.com/proxyfleet/fleet/lease"
)

var _ lease.Idler = (*Client)(nil)

// SetIdle implements [lease.Idler]. It is not repeated. With a server up to 0.3.0 the error is [lease.ErrNotSupported].
func (c *Client) SetIdle(ctx context.Context, idle map[string]bool) error {
	return asNotSupported(c.do(ctx, call{method: http.MethodPost, path: "/v1/idle", body: wire.IdleRequest{Leases: idle}, once: true}))
}
