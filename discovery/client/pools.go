package client

import (
	"context"
	"net/http"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
)

// PoolList holds all pools of the fleet, sorted by namespace and name.
type PoolList = wire.PoolList

// Pool is the state of a pool.
type Pool = wire.Pool

// PoolSizing says why a pool has its size.
type PoolSizing = wire.PoolSizing

// ListPools returns the pools of all namespaces.
func (c *Client) ListPools(ctx context.Context) (PoolList, error) {
	var list PoolList
	err := c.do(ctx, call{method: http.MethodGet, path: "/v1/pools", into: &list})
	return list, err
}
