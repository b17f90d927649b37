package service_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/proxy"
)

func TestDrainClosesProxyUntilUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := start(t, newConfig(t, &providertest.Memory{}))
		grant, err := s.Leases().Acquire(t.Context(), lease.Request{TTL: 5 * time.Minute})
		check(t, err)
		id := grant.Leases[0].ID
		request(s.Handler(), "POST", "/v1/proxies/default/one/drain", `{"timeoutSeconds":60}`)
		time.Sleep(59 * time.Second)
		if got := request(s.Handler(), "POST", "/v1/leases/"+id+"/renew", "{}").Body.String(); !strings.Contains(got, `"draining":true`) {
			t.Errorf("renewal during the drain: %s", got)
		}
		time.Sleep(time.Second)
		if _, err := s.Leases().Renew(t.Context(), id, 0); !errors.Is(err, lease.ErrProxyGone) {
			t.Errorf("renewal after the drain: %v", err)
		}
		check(t, s.Leases().Release(t.Context(), id))
		if _, err := s.Leases().Acquire(t.Context(), lease.Request{}); err == nil {
			t.Error("a drained proxy was leased")
		}
		request(s.Handler(), "DELETE", "/v1/proxies/default/one/drain", "")
		_, err = s.Leases().Acquire(t.Context(), lease.Request{Wait: time.Second})
		check(t, err)
	})
}

func TestReplacementAsksHoldersToMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := start(t, newConfig(t, &providertest.Memory{}))
		grant, err := s.Leases().Acquire(t.Context(), lease.Request{})
		check(t, err)
		_, err = s.State().Put(t.Context(), proxy.Key{Namespace: "default", Name: "one"}, proxy.Declaration{Spec: proxy.Spec{Provider: "lab", Port: 8080}}, "test")
		check(t, err)
		time.Sleep(10 * time.Second)
		if l, err := s.Leases().Renew(t.Context(), grant.Leases[0].ID, 0); err != nil || !l.Draining {
			t.Errorf("Renew: draining %v, error %v", l.Draining, err)
		}
	})
}
