package providertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
)

// namesakes is a provider of a cloud whose names are not unique: a create always makes another instance, and whether there is one
// already can only be seen in a list, which may lag. It works as docs/providers/writing.md says, but waits for the list alone after a
// start, because the suite leaves no call of an earlier provider under way. The cloud is a Memory that keeps each instance under its
// name, '/' and a number.
type namesakes struct {
	memoryProvider
	// hasty has it wait for lists only after creates that were answered: not after one whose answer was lost, and not after a start.
	hasty bool

	mu    sync.Mutex
	busy  map[string]bool      // names with a create under way
	quiet map[string]time.Time // by name: until when a list may lack what an earlier create made
	start time.Time
}

// listLag is by how much lists may lag, with a margin.
const listLag = 2 * memoryLag

func openNamesakes(m *Memory, fleet string, hasty bool) *namesakes {
	return &namesakes{memoryProvider: memoryProvider{m, fleet}, hasty: hasty, busy: map[string]bool{}, quiet: map[string]time.Time{}, start: time.Now()}
}

// reserve begins the only create of a name, or returns false.
func (p *namesakes) reserve(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.busy[name] {
		return false
	}
	p.busy[name] = true
	return true
}

func (p *namesakes) release(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.busy, name)
}

// listed reports whether lists show by now what earlier creates of a name made, also those of an earlier process.
func (p *namesakes) listed(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	return (p.hasty || !now.Before(p.start.Add(listLag))) && !now.Before(p.quiet[name])
}

// created notes that a create of a name ended just now.
func (p *namesakes) created(name string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil || !p.hasty {
		p.quiet[name] = time.Now().Add(listLag)
	}
}

func (p *namesakes) Create(ctx context.Context, r provider.Request) (provider.Instance, error) {
	id, err := p.Plan(r)
	if err != nil {
		return p.memoryProvider.Create(ctx, r) // which refuses it as well
	}
	if !p.reserve(r.Name) {
		return provider.Instance{}, &provider.Error{Op: "create", Class: provider.ErrTransient, Err: errors.New("a create of that name is under way")}
	}
	defer p.release(r.Name)
	complete := p.listed(r.Name) // before the list
	all, err := p.find(ctx, "create", provider.Ref{ID: id})
	if err != nil {
		return provider.Instance{}, err
	}
	for _, in := range all {
		if in.Marks.Fleet != p.fleet || in.Marks.UID != r.Marks.UID {
			return provider.Instance{}, &provider.Error{Op: "create", Class: provider.ErrPermanent, Reason: provider.NameTaken}
		}
	}
	switch {
	case len(all) > 0:
		return named(all[0], id), nil
	case !complete:
		return provider.Instance{ID: id, Marks: r.Marks, State: provider.Provisioning, Reason: "WaitsForList"}, nil
	}
	one := r
	one.Name = fmt.Sprintf("%s/%d", r.Name, rand.Uint64())
	in, err := p.memoryProvider.Create(ctx, one)
	p.created(r.Name, err)
	return named(in, id), err
}

// find returns all instances of a name, of any owner, the oldest first.
func (p *namesakes) find(ctx context.Context, op string, ref provider.Ref) ([]provider.Instance, error) {
	if err := p.backend.enter(ctx, op); err != nil {
		return nil, err
	}
	defer p.backend.mu.Unlock()
	if op == "get" && p.backend.takeFault(GetFails) {
		return nil, trouble(op)
	}
	if err := p.backend.readable(op); err != nil {
		return nil, err
	}
	var all []provider.Instance
	for _, in := range p.backend.seen() {
		if in.ID == ref.ID || strings.HasPrefix(in.ID, ref.ID+"/") {
			all = append(all, p.backend.shown(in))
		}
	}
	slices.SortFunc(all, func(a, b provider.Instance) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.Incarnation, b.Incarnation))
	})
	return all, nil
}

// named gives an instance the ID that Plan returned.
func named(in provider.Instance, id string) provider.Instance {
	if in.ID != "" {
		in.ID = id
	}
	return in
}

// Get returns the incarnation that the fleet saw last, and else the oldest.
func (p *namesakes) Get(ctx context.Context, ref provider.Ref) (provider.Instance, error) {
	all, err := p.find(ctx, "get", ref)
	if err != nil {
		return provider.Instance{}, err
	}
	all = slices.DeleteFunc(all, func(in provider.Instance) bool { return !p.owns(in, ref) })
	if len(all) == 0 {
		return provider.Instance{}, &provider.Error{Op: "get", Class: provider.ErrNotFound}
	}
	known := slices.IndexFunc(all, func(in provider.Instance) bool { return in.Incarnation == ref.Incarnation })
	return named(all[max(known, 0)], ref.ID), nil
}

func (p *namesakes) Delete(ctx context.Context, ref provider.Ref) error {
	p.backend.mu.Lock()
	ids := []string{ref.ID}
	for name, in := range p.backend.instances {
		if strings.HasPrefix(in.ID, ref.ID+"/") && (ref.Incarnation == "" || ref.Incarnation == in.Incarnation) {
			ids = append(ids, memoryID(name))
		}
	}
	p.backend.mu.Unlock()
	for _, id := range ids[min(1, len(ids)-1):] {
		ref.ID = id
		if err := p.memoryProvider.Delete(ctx, ref); err != nil {
			return err
		}
	}
	return nil
}

// List shows an instance under the ID that Plan returned, unless there are several of that ID: then each has one of its own.
func (p *namesakes) List(ctx context.Context) ([]provider.Instance, error) {
	all, err := p.memoryProvider.List(ctx)
	count := map[string]int{}
	for _, in := range all {
		count[planned(in)]++
	}
	for i, in := range all {
		if count[planned(in)] == 1 {
			all[i].ID = planned(in)
		}
	}
	return all, err
}

// planned is the ID that Plan returned for an instance.
func planned(in provider.Instance) string {
	return strings.Join(strings.SplitN(in.ID, "/", 3)[:2], "/")
}

func namesakesHarness(hasty bool) Harness {
	memory := new(Memory)
	h := memory.Harness()
	h.Open = func(_ testing.TB, fleet string) provider.Provider { return openNamesakes(memory, fleet, hasty) }
	return h
}

// A provider for a cloud without unique names can keep the contract.
func TestNamesakes(t *testing.T) {
	testenv.Long(t)
	Run(t, func(testing.TB) Harness { return namesakesHarness(false) })
}

// A provider that looks for the name in a list that lags, and creates again, makes a second instance. The cases where an answer is
// lost, where lists lag, and where the provider is opened again do not find that, each by itself.
func TestHastyNamesakes(t *testing.T) {
	for name, caught := range map[string]bool{
		"create-unanswered": false, "lag": false, "restart": false,
		"lag-unanswered": true, "lag-restart": true,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := namesakesHarness(true)
				h.Settle = time.Second
				if !caught {
					caseOf(t, name).run(t, h)
					return
				}
				requireCaughtBy(t, name, h)
				uncounted := namesakesHarness(true)
				uncounted.Settle, uncounted.Count = time.Second, nil
				requireCaughtBy(t, name, uncounted)
			})
		})
	}
}
