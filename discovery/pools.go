package discovery

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
	"github.com/proxyfleet/fleet/pool"
)

func (a *api) listPools(w http.ResponseWriter, r *http.Request) error {
	if a.Pools == nil {
		return NotOffered("this fleet keeps no pools")
	}
	pools, err := a.Pools(r.Context())
	if err != nil {
		return fmt.Errorf("the pools cannot be read: %w", err)
	}
	writeJSON(w, http.StatusOK, wire.PoolList{Pools: showEach(pools, showPool), Count: len(pools)})
	return nil
}

func showPool(p *pool.Pool) wire.Pool {
	spec, s, now := p.Spec.WithDefaults(), p.Status, time.Now()
	resting := map[string]time.Time{}
	for _, r := range s.Resting {
		if r.Zone != "" && r.End().After(now) {
			resting[r.Zone] = r.End()
		}
	}
	return wire.Pool{
		Namespace: p.Namespace, Name: p.Name, Provider: spec.Template.Provider, Deleting: p.Deleting,
		Replicas: *spec.Replicas, MaxInstances: spec.MaxInstances,
		Desired: s.Desired, Members: s.Replicas, Ready: s.Ready, Due: s.Due, Leaving: s.Leaving, InstanceHours: s.Usage.Hours(now),
		Next: cmp.Or(s.Next, "waits for its first pass"), Conditions: showEach(s.Conditions, showCondition), Resting: resting,
	}
}
