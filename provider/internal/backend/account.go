package backend

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/proxyfleet/fleet/provider"
)

// Account holds the first account that a provider's credentials led to. See [provider.Accounter].
type Account struct {
	// Connect asks the backend for the account, and calls Confirm with it. Required.
	Connect func(context.Context) error

	name atomic.Pointer[string]
}

// Confirm records the account that the credentials lead to. It returns a permanent error if they led to another one before.
func (a *Account) Confirm(name string) error {
	a.name.CompareAndSwap(nil, &name)
	if first := *a.name.Load(); first != name {
		return Errorf(provider.ErrPermanent, AccountChanged, "the credentials led to %s and now lead to %s: restore them", first, name)
	}
	return nil
}

// Name returns the account. It connects only while that is unknown.
func (a *Account) Name(ctx context.Context) (string, error) {
	if a.name.Load() == nil {
		if err := a.Connect(ctx); err != nil {
			return "", err
		}
	}
	return *a.name.Load(), nil
}

// Full returns the full form of an ID. Confirm must have been called.
func (a *Account) Full(id string) string { return *a.name.Load() + "/" + id }

// Short returns a full ID without the account, or a permanent error if it names another one.
func (a *Account) Short(ctx context.Context, id string) (string, error) {
	name, err := a.Name(ctx)
	if err != nil {
		return "", err
	}
	short, ok := strings.CutPrefix(id, name+"/")
	if !ok {
		return "", Errorf(provider.ErrPermanent, provider.NotConfigured,
			"%s is not in %s: restore this provider's settings and credentials, and add another provider for the new account", id, name)
	}
	return short, nil
}
