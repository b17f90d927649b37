package manifest

import (
	"context"
	"errors"

	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// ProxySources returns those of the last applied set. They have no effect unless a [listsource.Controller] runs on them.
func (a *Applier) ProxySources() listsource.Store { return sourceStore{a.cfg.Secrets, a} }

type sourceStore struct {
	*Secrets
	applier *Applier
}

func (s sourceStore) List(context.Context) (map[proxy.Key]listsource.Spec, error) {
	if specs := s.applier.proxySources.Load(); specs != nil {
		return *specs, nil
	}
	return nil, errors.New("no documents are applied yet")
}

// UpdateStatus does nothing, because a document has no status.
func (sourceStore) UpdateStatus(context.Context, proxy.Key, listsource.Status) error { return nil }

func (s sourceStore) SetLogin(k proxy.Key, username, password secret.Text) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logins.Set(k, username, password) {
		s.notify(k)
	}
}
