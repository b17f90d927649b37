package controller

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy"
)

// After a restore of etcd, the cache and the answers of the API server have versions that it has not reached.
func TestVersionsGoBackwards(t *testing.T) {
	cfg := restOf(t, sharedCluster(t).Kubeconfig())
	way, d := newLink(t, cfg), people(t, cfg)
	restored := d.declare(t, key("a"), external())
	var before atomic.Bool
	before.Store(true)
	way.answers(func(w http.ResponseWriter, r *http.Request) bool {
		if !before.Load() || watches(r) || r.URL.Path != "/apis/crawl.example.com/v1alpha1/proxies" {
			return false
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"apiVersion":"crawl.example.com/v1alpha1","kind":"ProxyList","metadata":{"resourceVersion":"900000000"},
			"items":[{"metadata":{"namespace":"crawl","name":"later","uid":"1","resourceVersion":"900000000"}}]}`))
		return true
	})
	s, _ := runStore(t, Config{REST: way.rest})
	written, err := s.read(t.Context(), key("a"))
	testenv.Check(t, err)
	written.ResourceVersion = "900000001"
	s.recent.note(written)

	before.Store(false)
	way.sever()
	way.mend()
	poll.Until(t, "the store has the restored objects", func() bool {
		p, err := s.Get(t.Context(), key("a"))
		_, later := s.Get(t.Context(), key("later"))
		return err == nil && p.Version == restored.Version && errors.Is(later, proxy.ErrNotFound)
	})
}
