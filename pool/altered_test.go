package pool_test

import (
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

func TestMembersThatAWebhookAltersStay(t *testing.T) {
	testenv.Simulation(t)
	for _, onEdits := range []bool{false, true} {
		webhook := func(s *proxy.Spec, creates bool) {
			if creates || onEdits {
				s.Placement.Image, s.Placement.Zone, s.Attributes["team"] = "approved", "cheap", "blue"
			}
		}
		run(t, fixed(3, 6), func(w *world) {
			says := func() string { return w.pool().Status.Condition(pool.Ready).Message }
			w.kill()
			w.lead()
			w.wait(time.Hour)
			w.has(3, 3, 0)
			w.equal("writes of members", w.puts, 3)
			if !strings.Contains(says(), "attributes.team, placement.image, placement.zone") {
				w.Errorf("the condition Ready says %q", says())
			}

			w.edit(func(s *pool.Spec) { s.Template.MaxLeases = 7 })
			w.wait(time.Hour)
			w.has(3, 3, 0)
			w.equal("writes of members after an edit in place", w.puts, 6)

			w.image("next")
			w.wait(time.Hour)
			w.has(3, 6, 3)
		}, func(w *world) { w.webhook = webhook })
	}
}

func TestTemplateThatAdoptsAnAlterationReplacesNothing(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(3, 6), func(w *world) {
		w.image("approved")
		w.wait(time.Hour)
		w.has(3, 3, 0)
		w.equal("the message of Ready", w.pool().Status.Condition(pool.Ready).Message, "")
	}, func(w *world) { w.webhook = func(s *proxy.Spec, _ bool) { s.Placement.Image = "approved" } })
}
