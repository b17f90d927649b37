package manifest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/proxyfleet/fleet/proxy"
)

// plan holds the writes that remain until a store matches a set.
type plan struct {
	set            *Set
	before         snapshot
	changedSecrets map[proxy.Key]bool
	put, remove    []proxy.Key

	started                   bool
	created, changed, deleted int
}

// snapshot is what the store held when the plan was made.
type snapshot struct {
	declared []proxy.Key          // by this package
	records  map[proxy.Key]record // declared or in the set, and not being deleted
}

// record is the part of a stored proxy that a plan compares.
type record struct {
	proxy.Declaration
	generation int64
}

// refusedError is the reason why a set must not be applied. A retry does not help.
type refusedError struct{ err error }

func (e *refusedError) Error() string { return e.err.Error() }
func (e *refusedError) Unwrap() error { return e.err }

func isRefusal(err error) bool {
	_, ok := errors.AsType[*refusedError](err)
	return ok
}

// newPlan compares a set with the store. It returns a refusedError or an error of the store. Up to allow deletions are
// exempt from the deletion limits.
func newPlan(ctx context.Context, store Store, set *Set, allow int) (*plan, error) {
	declared, err := store.Declared(ctx, source)
	if err != nil {
		return nil, fmt.Errorf("cannot list the declared proxies: %w", err)
	}
	p := &plan{set: set, before: snapshot{declared: declared}, put: slices.SortedFunc(maps.Keys(set.Proxies), proxy.Key.Compare)}
	for _, k := range declared {
		if _, stays := set.Proxies[k]; !stays {
			p.remove = append(p.remove, k)
		}
	}
	if p.before.records, err = readRecords(ctx, store, slices.Concat(p.put, p.remove)); err != nil {
		return nil, err
	}
	if err := errors.Join(p.checkDeletions(allow), p.checkUpdates()); err != nil {
		return nil, &refusedError{err}
	}
	return p, nil
}

func readRecords(ctx context.Context, store Store, keys []proxy.Key) (map[proxy.Key]record, error) {
	records := make(map[proxy.Key]record, len(keys))
	for _, k := range keys {
		p, err := store.Get(ctx, k)
		switch {
		case errors.Is(err, proxy.ErrNotFound):
		case err != nil:
			return nil, fmt.Errorf("cannot read a proxy: %w", err)
		case !p.Deleting:
			records[k] = record{proxy.Declaration{Spec: p.Spec, Annotations: p.Annotations}, p.Generation}
		}
	}
	return records, nil
}

// checkUpdates returns an error for each edit of an immutable field.
func (p *plan) checkUpdates() error {
	var problems []error
	for _, k := range p.put {
		if old, exists := p.before.records[k]; exists {
			if err := proxy.ValidateUpdate(old.Spec, p.set.Proxies[k].Spec); err != nil {
				problems = append(problems, fmt.Errorf("%s: %w", p.set.where(k), err))
			}
		}
	}
	return errors.Join(problems...)
}

// execute tries each remaining write until ctx ends, and returns the failures. A proxy whose name is still being deleted
// stays in the plan without an error.
func (p *plan) execute(ctx context.Context, store Store) error {
	var problems []error
	p.put = slices.DeleteFunc(p.put, func(k proxy.Key) bool {
		if ctx.Err() != nil {
			return false
		}
		after, err := store.Put(ctx, k, p.set.Proxies[k], source)
		switch {
		case err == nil:
			p.count(after)
		case !errors.Is(err, proxy.ErrTerminating):
			problems = append(problems, fmt.Errorf("%s: %w", p.set.where(k), withoutKey(k, err)))
		}
		return err == nil
	})
	p.remove = slices.DeleteFunc(p.remove, func(k proxy.Key) bool {
		if ctx.Err() != nil {
			return false
		}
		err := store.Delete(ctx, k)
		if err != nil {
			problems = append(problems, fmt.Errorf("cannot delete Proxy %v: %w", k, withoutKey(k, err)))
		} else {
			p.deleted++
		}
		return err == nil
	})
	if p.remaining() > 0 {
		problems = append(problems, ctx.Err())
	}
	return errors.Join(problems...)
}

// withoutKey removes the key of a proxy from an error, because its place has the key.
func withoutKey(k proxy.Key, err error) error {
	if inner := errors.Unwrap(err); inner != nil && err.Error() == k.String()+": "+inner.Error() {
		return inner
	}
	return err
}

// count counts a declared proxy as created or changed. A change of one of its Secrets is a change of the proxy.
func (p *plan) count(after *proxy.Proxy) {
	before, existed := p.before.records[after.Key]
	secretChanged := slices.ContainsFunc(usesOf(after.Spec), func(u use) bool {
		return p.changedSecrets[proxy.Key{Namespace: after.Namespace, Name: u.secret}]
	})
	switch {
	case !existed:
		p.created++
	case secretChanged || before.generation != after.Generation || !maps.Equal(before.Annotations, after.Annotations):
		p.changed++
	}
}

func (p *plan) remaining() int { return len(p.put) + len(p.remove) }
