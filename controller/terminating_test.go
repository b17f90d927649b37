package controller

import (
	"errors"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/proxy"
)

// Of a terminating namespace, only the proxies that may have an instance stay records.
func TestTerminatingNamespace(t *testing.T) {
	c := sharedCluster(t)
	cfg := restOf(t, c.Kubeconfig())
	if _, err := c.Kubectl(t.Context(), "create", "namespace", "ending"); err != nil {
		t.Fatal(err)
	}
	d := people(t, cfg)
	plain := d.declare(t, proxy.Key{Namespace: "ending", Name: "plain"}, external())
	held := d.declare(t, proxy.Key{Namespace: "ending", Name: "held"}, external())
	held.Finalizer = true
	held, _ = must(t)(d.UpdateMeta(t.Context(), held))
	elsewhere := d.declare(t, key("plain"), external())
	s, _ := runStore(t, Config{REST: cfg})
	if _, err := c.Kubectl(t.Context(), "delete", "namespace", "ending", "--wait=false"); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the proxy without a finalizer is hidden", func() bool {
		s.Warn(held, "Any")
		_, err := s.Get(t.Context(), plain.Key)
		return errors.Is(err, proxy.ErrNotFound)
	})
	if all, err := s.List(t.Context()); err != nil || len(all) != 2 || all[0].Key != elsewhere.Key || all[1].Key != held.Key {
		t.Errorf("List: %v, %v", all, err)
	}
	if live, err := s.Live(t.Context()); err != nil || len(live) != 3 {
		t.Errorf("Live: %v, %v", live, err)
	}
}
