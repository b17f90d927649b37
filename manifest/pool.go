package manifest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// poolDocument is a ProxyPool. Its status is ignored.
type poolDocument struct {
	Metadata metadata  `json:"metadata"`
	Spec     pool.Spec `json:"spec"`
	Status   any       `json:"status"`
}

func (b *builder) addPool(at place, object map[string]any) {
	var doc poolDocument
	problems := decode(object, &doc)
	key := doc.Metadata.key()
	at.subject += " " + key.String()
	if len(problems) == 0 {
		problems = append(problems, proxy.ValidateKey(key), pool.Validate(doc.Spec))
	}
	b.problems.add(at, problems...)
	if errors.Join(problems...) == nil {
		b.warnings.add(at, checkMaxAge(doc.Spec.WithDefaults()))
	}
	if b.set.Pools == nil {
		b.set.Pools = map[proxy.Key]pool.Spec{}
	}
	if b.claim(at) {
		b.set.Pools[key] = doc.Spec
	}
}

// checkMaxAge returns a warning if the budget of a pool is too small to replace its members as they age.
func checkMaxAge(s pool.Spec) error {
	if s.MaxAge == 0 {
		return nil
	}
	_, members := bounds(s)
	age := time.Duration(max(s.MaxAge/10*9, s.MinAge, 1)) // members expire at 80 to 100 % of MaxAge
	if creates := math.Ceil(float64(members) / age.Hours()); creates > float64(s.CreatesPerHour) {
		return &proxy.FieldError{Field: "spec.maxAge", Problem: fmt.Sprintf(
			"replacing %d members after %v takes %.0f creates an hour, but createsPerHour is %d: raise one of the two", members, s.MaxAge, creates, s.CreatesPerHour)}
	}
	return nil
}

// poolPlan is the part of a plan for the pools.
type poolPlan struct {
	store   pool.Declarer
	writes  []proxy.Key // those that the set lacks are deletions
	members int         // before the edit
	lost    []string    // as many members as the edit deletes
}

func planPools(ctx context.Context, cfg *ApplierConfig, set *Set) (poolPlan, error) {
	p := poolPlan{store: cfg.Pools, writes: slices.SortedFunc(maps.Keys(set.Pools), proxy.Key.Compare)}
	if cfg.Pools == nil {
		if len(p.writes) > 0 {
			return p, &refusedError{fmt.Errorf("ProxyPool %v: there is no store for pools: set ApplierConfig.Pools", p.writes[0])}
		}
		return p, nil
	}
	stored, err := cfg.Pools.List(ctx)
	if err != nil {
		return p, fmt.Errorf("cannot list the pools: %w", err)
	}
	for _, old := range stored {
		if old.Source != source || old.Deleting {
			continue
		}
		members, err := cfg.Store.Declared(ctx, old.MemberSource())
		if err != nil {
			return p, fmt.Errorf("cannot list the members of a pool: %w", err)
		}
		p.compare(old, slices.DeleteFunc(members, func(k proxy.Key) bool { return k.Namespace != old.Namespace }), set)
	}
	return p, nil
}

// compare counts the members that a stored pool loses by a set. Those that it would lose anyway do not count.
func (p *poolPlan) compare(old *pool.Pool, members []proxy.Key, set *Set) {
	least, most := bounds(old.Spec.WithDefaults())
	least, most = min(least, len(members)), min(most, len(members))
	lost := most
	if spec, stays := set.Pools[old.Key]; stays {
		newLeast, newMost := bounds(spec.Replacing(old.Spec))
		lost = max(0, least-newLeast, most-newMost)
	} else {
		p.writes = append(p.writes, old.Key)
	}
	p.members += most
	for _, k := range members[len(members)-lost:] {
		p.lost = append(p.lost, k.String())
	}
}

// bounds returns how many members a spec with its defaults asks for.
func bounds(s pool.Spec) (least, most int) {
	if s.Demand != nil {
		return int(*s.Replicas), int(s.MaxInstances)
	}
	return int(*s.Replicas), int(*s.Replicas)
}

// execute tries each remaining write. A pool whose name is still being deleted stays in the plan without an error.
func (p *poolPlan) execute(ctx context.Context, set *Set) (problems []error) {
	p.writes = slices.DeleteFunc(p.writes, func(k proxy.Key) bool {
		var err error
		if spec, declared := set.Pools[k]; declared {
			err = p.store.Put(ctx, k, spec, source)
		} else {
			err = p.store.Delete(ctx, k)
		}
		if err != nil && !errors.Is(err, proxy.ErrTerminating) {
			problems = append(problems, fmt.Errorf("ProxyPool %v: %w", k, err))
		}
		return err == nil
	})
	return problems
}
