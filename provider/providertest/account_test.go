package providertest

import (
	"context"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/provider"
)

// keyed is a provider whose keys reach one account. For an ID of another, Get and Delete return the given errors.
type keyed struct {
	provider.Provider
	name              string
	getErr, deleteErr error
}

func (p keyed) Account(context.Context) (string, error) { return p.name, nil }

func (p keyed) full(in provider.Instance, err error) (provider.Instance, error) {
	in.ID = p.name + "/" + in.ID
	return in, err
}

func (p keyed) Create(ctx context.Context, r provider.Request) (provider.Instance, error) {
	return p.full(p.Provider.Create(ctx, r))
}

func (p keyed) Get(ctx context.Context, ref provider.Ref) (provider.Instance, error) {
	var own bool
	if ref.ID, own = strings.CutPrefix(ref.ID, p.name+"/"); !own {
		return provider.Instance{}, p.getErr
	}
	return p.full(p.Provider.Get(ctx, ref))
}

func (p keyed) Delete(ctx context.Context, ref provider.Ref) error {
	var own bool
	if ref.ID, own = strings.CutPrefix(ref.ID, p.name+"/"); !own {
		return p.deleteErr
	}
	return p.Provider.Delete(ctx, ref)
}

func TestAccounts(t *testing.T) {
	harness := func(second string, getErr, deleteErr error) Harness {
		name, backend := "first", new(Memory)
		return Harness{
			Open: func(_ testing.TB, fleet string) provider.Provider {
				return keyed{backend.Open(fleet), name, getErr, deleteErr}
			},
			Request: memoryRequest, Outlives: true,
			Inject: func(Fault) bool { name, backend = second, new(Memory); return true },
		}
	}
	refused := func(op string) error {
		return &provider.Error{Op: op, Class: provider.ErrPermanent, Reason: provider.NotConfigured}
	}
	for _, name := range []string{"plan", "account"} {
		t.Run(name, func(t *testing.T) { caseOf(t, name).run(t, harness("second", refused("get"), refused("delete"))) })
	}
	for name, h := range map[string]Harness{
		"all gone":          harness("second", &provider.Error{Op: "get", Class: provider.ErrNotFound}, refused("delete")),
		"deleted in vain":   harness("second", refused("get"), nil),
		"one name for both": harness("first", refused("get"), refused("delete")),
	} {
		t.Run(name, func(t *testing.T) { requireCaughtBy(t, "account", h) })
	}
}
