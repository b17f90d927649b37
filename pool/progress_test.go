package pool_test

import (
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// holds returns the true conditions of the pool, other than Limited.
func (w *world) holds() (types string) {
	for _, c := range w.pool().Status.Conditions {
		if c.Status == proxy.True && c.Type != pool.Limited {
			types += string(c.Type) + " "
		}
	}
	return types
}

func TestConditionsFollowARollout(t *testing.T) {
	testenv.Simulation(t)
	const done, reconciling, stalled = "Ready ", "Ready Reconciling ", "Ready Stalled "
	for name, c := range map[string]struct {
		edit        func(*pool.Spec)
		soon, later string
	}{
		"a new image":          {func(s *pool.Spec) { s.Template.Placement.Image = "next" }, reconciling, done},
		"an edit in place":     {func(s *pool.Spec) { s.Template.MaxLeases = 3 }, done, done},
		"more members":         {func(s *pool.Spec) { s.Replicas = new(int32(4)) }, "Reconciling ", done},
		"no members":           {func(s *pool.Spec) { s.Replicas = new(int32(0)) }, done, done},
		"a misspelt provider":  {func(s *pool.Spec) { s.Template.Provider = "lap" }, stalled, stalled},
		"an image that hangs":  {func(s *pool.Spec) { s.Template.Placement.Image = badImage }, reconciling, stalled},
		"a wrong health check": {func(s *pool.Spec) { s.Template.HealthCheck.URL = badURL }, reconciling, stalled},
		"a missing Secret": {func(s *pool.Spec) {
			s.Template.Credentials = &proxy.Credentials{SecretRef: proxy.CredentialsRef{Name: "none"}}
		}, reconciling, stalled},
		"a pause":                  {func(s *pool.Spec) { s.Paused = true }, done, done},
		"a pause and an image":     {func(s *pool.Spec) { s.Paused, s.Template.Placement.Image = true, "next" }, reconciling, reconciling},
		"a pause and an edit":      {func(s *pool.Spec) { s.Paused, s.Template.MaxLeases = true, 3 }, reconciling, reconciling},
		"a pause and more members": {func(s *pool.Spec) { s.Paused, s.Replicas = true, new(int32(4)) }, reconciling, reconciling},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, fixed(3, 5), func(w *world) {
				w.equal("before the edit", w.holds(), done)
				w.edit(c.edit)
				w.wait(10 * time.Second)
				w.equal("soon after the edit", w.holds(), c.soon)
				w.wait(16 * time.Minute)
				w.equal("later", w.holds(), c.later)
				w.edit(func(s *pool.Spec) { *s = fixed(3, 5) })
				w.wait(10 * time.Minute)
				w.equal("after the edit is undone", w.holds(), done)
			})
		})
	}
}

// Helm and Flux fail at the first sight of Stalled, so the rollout that corrects a mistake must not begin with it.
func TestCorrectionIsNotStalled(t *testing.T) {
	for url, later := range map[string]string{"": "Ready ", badURL + "again": "Stalled "} {
		run(t, fixed(2, 2), func(w *world) {
			w.wait(16 * time.Minute)
			w.equal("before the edit", w.holds(), "Stalled ")
			w.check(url)
			w.wait(2 * time.Second)
			w.equal("right after the edit", strings.Contains(w.holds(), "Stalled"), false)
			w.wait(16 * time.Minute)
			w.equal("later", w.holds(), later)
		}, func(w *world) { w.check(badURL) })
	}
}
