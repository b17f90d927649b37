package client

import (
	"context"
	"net/http"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
)

// The parts of an [Explanation].
type (
	// Explanation describes why a proxy is in its phase.
	Explanation = wire.Explanation
	// Instance is an instance as it was recorded.
	Instance = wire.Instance
	// Observed is an instance as its provider reports it.
	Observed = wire.Observed
	// Probe is the result of one probe.
	Probe = wire.Probe
	// OpenLease is a lease without its ID.
	OpenLease = wire.OpenLease
	// Cooldown is a time during which a proxy is not offered for a target.
	Cooldown = wire.Cooldown
	// Pass is one pass of the reconciler.
	Pass = wire.Pass
)

// Explain returns why a proxy is in its phase. The code of its [APIError] is unknown_proxy if there is none.
func (c *Client) Explain(ctx context.Context, namespace, name string) (Explanation, error) {
	path, err := proxyPath(namespace, name)
	if err != nil {
		return Explanation{}, err
	}
	var e Explanation
	err = c.do(ctx, call{method: http.MethodGet, path: path + "/explain", into: &e})
	return e, err
}
