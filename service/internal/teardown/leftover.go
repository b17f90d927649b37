package teardown

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// listTimeout bounds the search for other instances.
const listTimeout = time.Minute

// undeleted returns the error for the records that are left, or nil.
func (t *Teardown) undeleted(left []*proxy.Proxy) error {
	if len(left) == 0 {
		return nil
	}
	lines := []string{fmt.Sprintf("these instances may keep running, because their deletion was not confirmed within %v:", t.Timeout)}
	for _, p := range left {
		c, _ := p.Status.Condition(proxy.Provisioned)
		lines = append(lines, fmt.Sprintf("  %v, %s: %s", p.Key, p.Status.Instance.FullID(), cmp.Or(c.Message, "the provider has not finished")))
	}
	lines = append(lines, "their records stay in "+t.Records+": remove the cause, and run down again")
	return errors.New(strings.Join(lines, "\n"))
}

// unrecorded returns the error for the instances of the fleet that none of the records names, or nil if there is certainly none.
func (t *Teardown) unrecorded(ctx context.Context, records []*proxy.Proxy) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	names := slices.Sorted(maps.Keys(t.Fleet.Providers))
	found, errs := make([][]string, len(names)), make([]error, len(names))
	var lists sync.WaitGroup
	for i, name := range names {
		lists.Go(func() { found[i], errs[i] = t.unrecordedAt(ctx, name, records) })
	}
	lists.Wait()
	if lines := slices.Concat(found...); len(lines) > 0 {
		errs = append(errs, fmt.Errorf("these instances have the fleetID %q, and keep running, because they are not in %s:\n%s\n"+
			"if they are yours, run down with the state file that records them, or delete them at the backend; otherwise choose another fleetID",
			t.Fleet.Fleet, t.Records, strings.Join(lines, "\n")))
	}
	return errors.Join(errs...)
}

// unrecordedAt returns a line for each such instance of a provider.
//
// It deletes a recorded instance that is still listed, as garbage collection would. Usually the list only lags, but Get does not show
// every half-created instance.
func (t *Teardown) unrecordedAt(ctx context.Context, name string, records []*proxy.Proxy) (lines []string, err error) {
	p := newRecorded(t.Fleet.Providers[name], records)
	all, err := p.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("provider %q may have further instances; run down again when it answers: %w", name, err)
	}
	for _, in := range all {
		switch {
		case in.Marks.Fleet != t.Fleet.Fleet:
		case !p.holds(in.Marks.UID, in): // also if it is Terminating, because it may only be stopping
			lines = append(lines, fmt.Sprintf("  %s, of provider %q", in.ID, name))
		case in.State != provider.Terminating:
			if failure := p.Delete(ctx, provider.Ref{ID: in.ID, UID: in.Marks.UID, Incarnation: in.Incarnation}); failure != nil {
				err = errors.Join(err, fmt.Errorf("provider %q still lists %s: %w", name, in.ID, failure))
			}
		}
	}
	slices.Sort(lines)
	return lines, err
}
