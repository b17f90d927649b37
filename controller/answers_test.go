package controller

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/proxy"
)

// A 200 that does not come from the Kubernetes API is an error. It counts neither as a write nor as an empty list, which would
// make all instances orphans.
func TestAnswersOfStrangers(t *testing.T) {
	cfg := restOf(t, sharedCluster(t).Kubeconfig())
	way, d := newLink(t, cfg), people(t, cfg)
	p := d.declare(t, key("a"), external())
	s, _ := runStore(t, Config{REST: way.rest})
	for _, answer := range []string{`{}`, `{"kind":"Status","apiVersion":"v1","status":"Success"}`} {
		way.answers(func(w http.ResponseWriter, r *http.Request) bool {
			if watches(r) {
				return false
			}
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte(answer))
			return true
		})
		if live, err := s.Live(t.Context()); err == nil {
			t.Errorf("Live after %s: %v, and no error", answer, live)
		}
		if got, err := s.UpdateStatus(t.Context(), p); err == nil {
			t.Errorf("UpdateStatus after %s: %+v, and no error", answer, got)
		}
		if all, err := s.List(t.Context()); err != nil || len(all) != 1 || all[0].UID != p.UID {
			t.Errorf("List after %s: %v, %v", answer, all, err)
		}
	}
}

// A status of a newer release cannot be read, so no instance counts as an orphan.
func TestLiveWithStatusOfNewerRelease(t *testing.T) {
	cfg := restOf(t, sharedCluster(t).Kubeconfig())
	d := people(t, cfg)
	p := d.declare(t, key("a"), external())
	s, _ := runStore(t, Config{REST: cfg})
	p.Status.Format, p.Status.Instance = proxy.StatusFormat+1, proxy.Instance{Provider: "lab", ID: "another"}
	p, _ = must(t)(s.UpdateStatus(t.Context(), p))
	if live, err := s.Live(t.Context()); err == nil || !strings.Contains(err.Error(), p.Key.String()) {
		t.Errorf("Live: %v, %v; want an error that names it", live, err)
	}
}

// With a stalled watch, a write conflicts only once: the next one uses the current version.
func TestConflictsEndWithoutWatch(t *testing.T) {
	cfg := restOf(t, sharedCluster(t).Kubeconfig())
	way, d := newLink(t, cfg), people(t, cfg)
	d.declare(t, key("a"), external())
	s, _ := runStore(t, Config{REST: way.rest})
	way.freeze()
	d.declare(t, key("a"), proxy.Declaration{Spec: external().Spec, Annotations: map[string]string{"other": "wrote"}})
	before := way.requests.Load()
	ctx, cancel := context.WithTimeout(t.Context(), poll.Patience)
	defer cancel()
	conflicts := -1
	p, err := proxy.Update(ctx, s, key("a"), s.UpdateStatus, func(p *proxy.Proxy) error {
		conflicts++
		p.Status.LatencyMillis = 7
		return nil
	})
	if err != nil {
		t.Fatalf("after %d conflicts: %v", conflicts, err)
	}
	if p.Annotations["other"] != "wrote" || conflicts != 1 {
		t.Errorf("after %d conflicts: %+v", conflicts, p)
	}
	if n := way.requests.Load() - before; n > 3 {
		t.Errorf("it took %d requests", n)
	}
	if err := d.Delete(t.Context(), key("a")); err != nil {
		t.Fatal(err)
	}
	if _, err := s.UpdateStatus(t.Context(), p); !errors.Is(err, proxy.ErrNotFound) {
		t.Errorf("a write to what is gone: %v, want ErrNotFound", err)
	}
}
