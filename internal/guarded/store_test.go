package guarded_test

import (
	"testing"

	"github.com/proxyfleet/fleet/internal/decorator"
	"github.com/proxyfleet/fleet/internal/guarded"
	"github.com/proxyfleet/fleet/internal/panics"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/reconcile"
)

// hollow panics in every method, because its fields are nil.
type hollow struct {
	pool.Members
	reconcile.Warner
}

// The tests of package service have the methods of proxy.Store, and those of providers.
func TestOptionalMethodsOfAStoreAreGuarded(t *testing.T) {
	s := guarded.Store(hollow{}, nil)
	members, ctx := s.(pool.Members), t.Context()
	_, put := members.Put(ctx, proxy.Key{}, proxy.Declaration{}, "")
	_, declared := members.Declared(ctx, "")
	for i, err := range []error{put, declared, members.Delete(ctx, proxy.Key{}), members.DeleteUnchanged(ctx, nil)} {
		if !panics.Is(err) {
			t.Errorf("call %d: got %v, want a recovered panic", i, err)
		}
	}
	warner, _ := decorator.As[reconcile.Warner](s)
	warner.Warn(nil, "")
}

func TestStoreGainsNoInterface(t *testing.T) {
	s := guarded.Store(struct{ proxy.Store }{}, nil)
	_, declares := s.(proxy.Declarer)
	_, warns := decorator.As[reconcile.Warner](s)
	if declares || warns {
		t.Errorf("it declares: %v, it warns: %v", declares, warns)
	}
}
