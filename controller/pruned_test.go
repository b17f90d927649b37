package controller

import (
	"bytes"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// pruning returns a store whose writes lose a field, as they do with the CRDs of an earlier release, and their number.
func pruning(o owner, field string) (*Store, *atomic.Int32) {
	way, writes := newLink(o, restOf(o, o.cluster.Kubeconfig())), &atomic.Int32{}
	way.answers(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPatch {
			writes.Add(1)
			body, _ := io.ReadAll(r.Body)
			body = bytes.ReplaceAll(body, []byte(`"`+field+`"`), []byte(`"unknown"`))
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		}
		return false
	})
	s, _ := runStore(o, Config{REST: way.rest})
	return s, writes
}

func TestPrunedSelectorIsNotWrittenAgain(t *testing.T) {
	s, _ := pruning(newSharedOwner(t, "ProxyPool", "{maxInstances: 1, template: {provider: local}}", Config{}), "selector")
	pools := s.Pools()
	var p *pool.Pool
	poll.Until(t, "the pool is known", func() bool { p, _ = pools.Get(t.Context(), key("events")); return p != nil })
	p.Status.ObservedGeneration = 1
	testenv.Check(t, pools.UpdateStatus(t.Context(), p))
	p, err := pools.Get(t.Context(), key("events"))
	if testenv.Check(t, err); p.Unclaimed {
		t.Error("the pool asks for another write")
	}
}

func TestPrunedConditionsAreNotWrittenAgain(t *testing.T) {
	s, writes := pruning(newSharedOwner(t, "ProxySource", "{secretRef: {name: list, key: list}}", Config{}), "conditions")
	sources := s.ProxySources()
	for entries := 1; entries <= 2; entries++ {
		status := listsource.Status{Entries: entries, Conditions: []proxy.Condition{{Type: "Ready", Status: proxy.True}}}
		poll.Until(t, "the status is written", func() bool {
			_ = sources.UpdateStatus(t.Context(), key("events"), status) // it fails until the store has the object
			var stored listsource.Status
			w, err := s.lists.object(key("events"))
			return err == nil && decode(w.Status, &stored) == nil && stored.Entries == entries
		})
		before := writes.Load()
		if testenv.Check(t, sources.UpdateStatus(t.Context(), key("events"), status)); writes.Load() != before {
			t.Error("an unchanged status is written again")
		}
	}
}
