package providertest

import (
	"context"
	"strings"

	"github.com/proxyfleet/fleet/provider"
)

func account(b *bench) {
	first := b.account()
	if first == "" {
		b.Skipf("the provider has no accounts")
	}
	in := b.mustCreate(b.request())
	if !strings.HasPrefix(in.ID, first+"/") {
		b.Errorf("the ID %q does not begin with the account %q", in.ID, first)
	}
	b.open(ours)
	if again := b.account(); again != first {
		b.Errorf("the account was %q, and is %q after a restart", first, again)
	}
	b.inject(OtherAccount)
	b.open(ours)
	if b.account() == first {
		b.Errorf("two accounts have the name %q", first)
	}
	fromOtherAccount(b, in)
}

// fromOtherAccount checks that the provider either manages an instance or refuses to.
func fromOtherAccount(b *bench, in provider.Instance) {
	switch got, err := b.get(refOf(in)); {
	case err == nil && got.ID == in.ID:
		b.mustDelete(refOf(in))
	case provider.ClassOf(err) != provider.ErrPermanent:
		b.Errorf("Get of %s returned %+v and %v, want the instance or a permanent error", in.ID, got, err)
	default:
		if err := b.delete(refOf(in)); provider.ClassOf(err) != provider.ErrPermanent {
			b.Errorf("Delete in an account that cannot be reached returned %v, want a permanent error", err)
		}
	}
}

// account returns the provider's account, or "" if it has none.
func (b *bench) account() string {
	b.Helper()
	a, ok := provider.As[provider.Accounter](b.provider)
	if !ok {
		return ""
	}
	ctx, cancel := context.WithTimeout(b.Context(), callTimeout)
	defer cancel()
	name, err := a.Account(ctx)
	b.checkError("account", err)
	if err != nil || name == "" {
		b.Fatalf("Account returned %q and %v", name, err)
	}
	return name
}
