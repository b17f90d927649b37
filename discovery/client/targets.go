package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
	"github.com/proxyfleet/fleet/lease"
)

type (
	// TargetList holds the rules, the learned paces and the busiest targets.
	TargetList = wire.TargetList
	// TargetInfo is a rule, a target with traffic or a learned pace, or both.
	TargetInfo = wire.TargetInfo
	// TargetRule has the limits and signs of a rule.
	TargetRule = wire.TargetRule
	// Pace is what the server has learned from the rate limits of a target.
	Pace = wire.Pace
	// Quota is a limit that a target states.
	Quota = wire.Quota
)

var (
	_ lease.Pacer     = (*Client)(nil)
	_ lease.SignStore = (*Client)(nil)
)

// ListTargets returns the rules, the learned paces and the busiest targets.
func (c *Client) ListTargets(ctx context.Context) (TargetList, error) {
	var list TargetList
	err := c.do(ctx, call{method: http.MethodGet, path: "/v1/targets", into: &list})
	return list, err
}

// Admit implements [lease.Pacer]. The wait is rounded up to whole seconds, and is a minute at most. With a server up to 0.2.0 the
// error is [lease.ErrNotSupported].
func (c *Client) Admit(ctx context.Context, id, target string, wait time.Duration) (paced bool, err error) {
	if id == "" {
		return false, lease.ErrUnknown
	}
	wait = min(max(wait, 0), longestWait)
	var answer wire.Admitted
	err = c.do(ctx, call{
		method: http.MethodPost, path: "/v1/leases/" + segment(id) + "/admit",
		body: wire.AdmitRequest{Target: target, WaitSeconds: wire.Seconds(wait)}, into: &answer, wait: wait, failFast: true,
	})
	return answer.Paced, asNotSupported(err)
}

// Signs implements [lease.SignStore]. It is not repeated. With a server up to 0.3.0 the error is [lease.ErrNotSupported].
func (c *Client) Signs(ctx context.Context) (lease.SignTable, error) {
	var list wire.SignList
	if err := c.do(ctx, call{method: http.MethodGet, path: "/v1/signs", into: &list, once: true}); err != nil {
		return nil, asNotSupported(err)
	}
	table := lease.SignTable{}
	for name, signs := range list.Rules {
		table[name] = lease.Signs(signs)
	}
	return table, nil
}

// asNotSupported wraps [lease.ErrNotSupported] around the answer of a server that does not have a route.
func asNotSupported(err error) error {
	if answered, ok := errors.AsType[*APIError](err); ok && answered.Code == wire.NotFound {
		return fmt.Errorf("%w: %w", lease.ErrNotSupported, err)
	}
	return err
}
