package teardown

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/provider"
)

// listTimeout bounds a search for instances.
const listTimeout = time.Minute

// listing is the answer of one provider.
type listing struct {
	provider  string
	instances []provider.Instance
	err       error
}

// listAll returns the instances of the fleet, sorted by provider and ID. Each appears once, although providers may share a backend.
func (t *Teardown) listAll(ctx context.Context) []listing {
	all := make([]listing, len(t.Fleet.Providers))
	var lists sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(t.Fleet.Providers)) {
		lists.Go(func() {
			instances, err := list(ctx, t.Fleet.Providers[name])
			all[i] = listing{name, instances, err}
		})
	}
	lists.Wait()
	seen := map[identity]bool{}
	for i, l := range all {
		all[i].instances = slices.DeleteFunc(l.instances, func(in provider.Instance) bool {
			repeated := in.Incarnation != "" && seen[identityOf(in)]
			seen[identityOf(in)] = true
			return repeated || in.Marks.Fleet != t.Fleet.Fleet
		})
	}
	return all
}

func list(ctx context.Context, p provider.Provider) ([]provider.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	all, err := p.List(ctx)
	if err != nil {
		return nil, err
	}
	return slices.SortedFunc(slices.Values(all), func(a, b provider.Instance) int { return strings.Compare(a.ID, b.ID) }), nil
}

func refOf(in provider.Instance) provider.Ref {
	return provider.Ref{ID: in.ID, UID: in.Marks.UID, Incarnation: in.Incarnation}
}
