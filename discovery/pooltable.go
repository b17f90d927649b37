package discovery

import (
	"context"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

const maxPoolRows = 50

// poolTable is the section of the pools on the fleet's page.
type poolTable struct {
	Rows     []poolRow
	More     int
	sleeping bool // a pool has no members until a request comes
}

type poolRow struct {
	wire.Pool
	State, Tone string
}

func (a *api) poolTable(ctx context.Context) (t poolTable) {
	if a.Pools == nil {
		return t
	}
	pools, _ := a.Pools(ctx) // a cluster without the CRD has none
	t.More = max(0, len(pools)-maxPoolRows)
	for _, p := range pools[:len(pools)-t.More] {
		state, like := poolState(p)
		t.Rows = append(t.Rows, poolRow{showPool(p), state, tone(string(like))})
		t.sleeping = t.sleeping || state == "Sleeping" && p.Spec.Demand != nil
	}
	return t
}

// poolState sums a pool up in a word, and returns the phase that has the same colour.
func poolState(p *pool.Pool) (state string, like proxy.Phase) {
	switch {
	case p.Deleting:
		return "Deleting", proxy.Deleting
	case p.Spec.Paused:
		return "Paused", proxy.Pending
	case p.Status.Condition(pool.Limited).Status == proxy.True:
		return "Limited", proxy.Unhealthy
	case p.Status.Condition(pool.Ready).Status != proxy.True:
		return "Waiting", proxy.Provisioning
	case p.Status.Desired == 0:
		return "Sleeping", proxy.Ready
	}
	return "Ready", proxy.Ready
}
