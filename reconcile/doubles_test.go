package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// t0 is when a bubble begins.
var t0 = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// one is the proxy that the tests of a single pass are about.
var one = proxy.Key{Namespace: "default", Name: "one"}

// hasher hashes for all tests of this package; it may be used concurrently, and its cache saves time.
var hasher = NewHasher("test")

// journaledStore is a store that notes its writes. A write that would change nothing is noted as "compare".
type journaledStore struct {
	*proxy.Memory
	journal *recording.Events
	inputs  func() (proxy.Inputs, error) // nil: resolve the references of the spec
	refuse  error                        // the error of writes; nil: they succeed

	mu      sync.Mutex
	written []proxy.Status
}

func (l *journaledStore) Inputs(ctx context.Context, p *proxy.Proxy) (proxy.Inputs, error) {
	if l.inputs != nil {
		return l.inputs()
	}
	return l.Memory.Inputs(ctx, p)
}

func (l *journaledStore) UpdateMeta(ctx context.Context, p *proxy.Proxy) (*proxy.Proxy, error) {
	l.journal.Addf("finalizer %v", p.Finalizer)
	if l.refuse != nil {
		return nil, l.refuse
	}
	return l.Memory.UpdateMeta(ctx, p)
}

func (l *journaledStore) UpdateStatus(ctx context.Context, p *proxy.Proxy) (*proxy.Proxy, error) {
	c, _ := p.Status.Condition(proxy.Provisioned)
	if was, err := l.Get(ctx, p.Key); err == nil && was.Status.Equal(p.Status) {
		l.journal.Addf("compare")
	} else {
		l.journal.Addf("%s", strings.TrimSpace(fmt.Sprintf("status %s %s", p.Status.Phase, c.Reason)))
	}
	if l.refuse != nil {
		return nil, l.refuse
	}
	l.mu.Lock()
	l.written = append(l.written, p.Status.Clone())
	l.mu.Unlock()
	return l.Memory.UpdateStatus(ctx, p)
}

// cloud is a provider that records its calls and gives scripted answers. It plans an ID from its name and the zone, so that an
// edit of the zone, and no other, asks for another ID.
type cloud struct {
	name    string
	journal *recording.Events
	plan    func(provider.Request) error
	create  func(context.Context, provider.Request) (provider.Instance, error)
	get     func(context.Context) (provider.Instance, error)
	delete  func(context.Context) error

	mu       sync.Mutex
	requests []provider.Request
	asked    []provider.Ref // by Get
	deadline time.Time      // of the last create
}

var _ provider.Provider = (*cloud)(nil)

func (c *cloud) Plan(r provider.Request) (string, error) {
	if c.plan != nil {
		if err := c.plan(r); err != nil {
			return "", err
		}
	}
	return c.name + "/" + cmp.Or(r.Placement.Zone, "a"), nil
}

func (c *cloud) Create(ctx context.Context, r provider.Request) (provider.Instance, error) {
	id, _ := c.Plan(r)
	c.journal.Addf("create %s", id)
	c.mu.Lock()
	c.requests = append(c.requests, r)
	c.deadline, _ = ctx.Deadline()
	c.mu.Unlock()
	if c.create == nil {
		return provider.Instance{ID: id, Incarnation: "i-1", Marks: r.Marks, State: provider.Provisioning}, nil
	}
	in, err := c.create(ctx, r)
	if in.Marks == (provider.Marks{}) {
		in.Marks = r.Marks
	}
	in.ID = id
	return in, err
}

func (c *cloud) Get(ctx context.Context, ref provider.Ref) (provider.Instance, error) {
	c.journal.Addf("get %s", ref.ID)
	c.mu.Lock()
	c.asked = append(c.asked, ref)
	c.mu.Unlock()
	if c.get == nil {
		return provider.Instance{}, failure("get", provider.ErrNotFound)
	}
	in, err := c.get(ctx)
	in.ID = cmp.Or(in.ID, ref.ID)
	return in, err
}

func (c *cloud) Delete(ctx context.Context, ref provider.Ref) error {
	c.journal.Addf("delete %s %s", ref.ID, cmp.Or(ref.Incarnation, "any"))
	if c.delete == nil {
		return nil
	}
	return c.delete(ctx)
}

func (c *cloud) List(context.Context) ([]provider.Instance, error) {
	return nil, errors.New("no pass lists")
}

// delayed is a provider with delays of its own.
type delayed struct {
	provider.Provider
	delays provider.Delays
}

func (d delayed) Delays() provider.Delays { return d.delays }

// failure is an error of a provider.
func failure(op string, class provider.Class) *provider.Error {
	return &provider.Error{Op: op, Class: class, Err: errors.New("no luck")}
}

// verdict is a health engine that knows one incarnation.
type verdict struct {
	incarnation string
	snapshot    health.Snapshot
}

func (v verdict) Snapshot(key, incarnation string) (health.Snapshot, bool) {
	return v.snapshot, key == one.String() && incarnation == v.incarnation
}

// leases reports a number of open leases.
type leases int

func (n leases) Active(string) int { return int(n) }

// Offered reports false: the proxy is closed to new leases.
func (n leases) Offered(string) bool { return false }

// offering is a lease store that still offers the proxy.
type offering struct{ leases }

func (offering) Offered(string) bool { return true }

// world is a reconciler with doubles for all its dependencies.
type world struct {
	journal    *recording.Events
	store      *journaledStore
	cloud      *cloud // is configured as "cloud"
	other      *cloud // is configured as "other"
	reconciler *Reconciler
	ctx        context.Context
	cancel     context.CancelFunc
}

// newWorld makes a world with these records.
func newWorld(t testing.TB, records ...*proxy.Proxy) *world {
	j := &recording.Events{}
	cfg := proxy.MemoryConfig{Fleet: "test"}
	for _, r := range records {
		cfg.Records = append(cfg.Records, proxy.Record{Proxy: *r})
	}
	w := &world{
		journal: j,
		store:   &journaledStore{Memory: proxy.NewMemory(cfg), journal: j},
		cloud:   &cloud{name: "cloud", journal: j},
		other:   &cloud{name: "other", journal: j},
	}
	w.reconciler = &Reconciler{
		Fleet: "test", Store: w.store, Hasher: hasher,
		Providers: map[string]provider.Provider{"cloud": w.cloud, "other": w.other},
	}
	w.ctx, w.cancel = context.WithCancel(t.Context())
	return w
}

func (w *world) reconcile() (Result, error) { return w.reconciler.Reconcile(w.ctx, one) }

// record returns the record of the proxy, or none.
func (w *world) record(t testing.TB) *proxy.Proxy {
	t.Helper()
	p, err := w.store.Get(t.Context(), one)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// edit changes a spec as another writer would.
func (w *world) edit(t testing.TB, k proxy.Key, change func(*proxy.Spec)) {
	t.Helper()
	p, err := w.store.Get(t.Context(), k)
	if err != nil {
		t.Fatal(err)
	}
	change(&p.Spec)
	if _, err := w.store.Put(t.Context(), k, proxy.Declaration{Spec: p.Spec}, ""); err != nil {
		t.Fatal(err)
	}
}
