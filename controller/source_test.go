package controller

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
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

func TestCatchUpDoesNotDependOnWatches(t *testing.T) {
	cfg := restOf(t, sharedCluster(t).Kubeconfig())
	way, d := newLink(t, cfg), people(t, cfg)
	secrets := secretWriter{t, d.Store}
	setPassword := func(text string) {
		secrets.Set("crawl", "login", proxy.Secret{Labels: map[string]string{proxy.CredentialsLabel: "true"},
			Data: map[string]secret.Text{"password": secret.New(text)}})
	}
	setPassword("revoked")
	way.freeze()
	way.answers(func(w http.ResponseWriter, r *http.Request) bool {
		missing := strings.HasSuffix(r.URL.Path, "/proxypools")
		if missing {
			refuse(w, http.StatusNotFound, "NotFound")
		}
		return missing
	})
	s, _ := runStore(t, Config{REST: way.rest})
	s.Pools()
	setPassword("new")
	d.declare(t, key("a"), external())

	way.cut.Store(true)
	limited, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := s.CatchUp(limited); err == nil {
		t.Error("the store catches up without an API server")
	}
	way.mend()
	limited, cancel = context.WithTimeout(t.Context(), poll.Patience)
	defer cancel()
	testenv.Check(t, s.CatchUp(limited))
	login, secretErr := s.secrets.Get(t.Context(), "crawl", "login")
	_, err := s.Get(t.Context(), key("a"))
	testenv.Check(t, errors.Join(secretErr, err))
	if !login.Data["password"].Equal(secret.New("new")) {
		t.Error("the store has the revoked password")
	}
}
