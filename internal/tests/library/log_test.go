package library

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy"
)

// TestLogOfEvents: each event that an operator would act on is one line, and an idle fleet logs nothing.
func TestLogOfEvents(t *testing.T) {
	testenv.Simulation(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, func(c *fleet.Config) { c.MaxInstances = map[string]int{"memory": 1} }).run()
		then := func(what string, want ...string) {
			t.Helper()
			time.Sleep(10 * time.Minute)
			if diff := cmp.Diff(want, s.log.Take(), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("%s (-want +got):\n%s", what, diff)
			}
			time.Sleep(3 * time.Hour)
			if lines := s.log.Take(); lines != nil {
				t.Errorf("%s: and then, while nothing happens: %q", what, lines)
			}
		}
		then("no proxies")
		s.declare("one", proxy.Spec{Provider: "memory"})
		then("a proxy", "INFO instance created", "INFO health verdict")
		s.declare("one", proxy.Spec{Provider: "nowhere"})
		then("a typo", "WARN proxy is not as declared")
		s.declare("one", proxy.Spec{Provider: "memory"})
		then("the typo is taken back")
		s.declare("two", proxy.Spec{Provider: "memory"})
		then("one too many", "WARN proxy is not as declared")
		s.declare("two", proxy.Spec{Provider: "nowhere"})
		then("an unknown provider", "WARN proxy is not as declared")
		s.declare("one", proxy.Spec{Provider: "memory", Credentials: withLogin.Credentials})
		then("a Secret that there is not", "WARN reconcile failed")
		s.secrets.Put("login", oldLogin)
		then("a replacement", "INFO reconcile works again", "INFO instance deleted", "INFO instance created", "INFO health verdict")
		for _, name := range []string{"one", "two"} {
			if err := s.store.Delete(t.Context(), proxy.Key{Namespace: "default", Name: name}); err != nil {
				t.Fatal(err)
			}
		}
		then("deletions", "INFO instance deleted")
	})
}
