package providertest_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/providertest"
)

func TestMemory(t *testing.T) {
	providertest.Run(t, func(testing.TB) providertest.Harness { return new(providertest.Memory).Harness() })
}

// A harness without optional fields still runs the other cases.
func TestMinimalHarness(t *testing.T) {
	providertest.Run(t, func(testing.TB) providertest.Harness {
		full := new(providertest.Memory).Harness()
		return providertest.Harness{Open: full.Open, Request: full.Request, Outlives: true}
	})
}

// plainErrors reports a missing instance without a [provider.Error].
type plainErrors struct {
	provider.Provider
	notFound error
}

func (p plainErrors) Get(ctx context.Context, ref provider.Ref) (provider.Instance, error) {
	in, err := p.Provider.Get(ctx, ref)
	if provider.ClassOf(err) == provider.ErrNotFound {
		err = p.notFound
	}
	return in, err
}

func TestErrNotFoundAloneOrWrapped(t *testing.T) {
	for _, notFound := range []error{provider.ErrNotFound, fmt.Errorf("no such machine: %w", provider.ErrNotFound)} {
		providertest.Run(t, func(testing.TB) providertest.Harness {
			h := new(providertest.Memory).Harness()
			open := h.Open
			h.Open = func(t testing.TB, fleet string) provider.Provider { return plainErrors{open(t, fleet), notFound} }
			return h
		})
	}
}
