package pool_test

import (
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// die ends the proxies on the present instances of members.
func (w *world) die(names ...string) {
	for _, name := range names {
		if p, err := w.records.Get(w.Context(), key(name)); err == nil {
			w.locked(func() { w.died[p.Status.Instance.Incarnation] = true })
		}
	}
}

func TestDeadMembersAreReplacedOneAtATime(t *testing.T) {
	run(t, fixed(5, 8), func(w *world) {
		w.locked(func() { w.boot = 5 * time.Minute })
		w.wait(10 * time.Minute)
		w.die("p-2", "p-5")
		w.wait(10 * time.Minute)
		w.has(3, 5, 0)
		w.wait(3 * time.Minute)
		w.has(3, 6, 0)
		w.wait(5 * time.Minute)
		w.has(4, 7, 1)
		w.wait(time.Hour)
		w.has(5, 7, 2)
	})
}

func TestRecoveredMemberStays(t *testing.T) {
	run(t, fixed(3, 8), func(w *world) {
		w.locked(func() { w.boot = 5 * time.Minute })
		w.wait(10 * time.Minute)
		w.cause(troubles{dead: "p-3"})
		w.wait(12 * time.Minute)
		w.cause(troubles{})
		w.wait(10 * time.Minute)
		w.equal("members", w.names(), "p-1 p-2 p-3")
		w.has(3, 4, 1)
	})
}

func TestSuccessorThatIsNeverReadyStopsRepairs(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(5, 9), func(w *world) {
		w.cause(troubles{dead: "p-6"})
		w.die("p-1", "p-2")
		w.wait(2 * time.Hour)
		w.has(3, 6, 0)
		w.equal("limit", w.limit(), "TemplateFails")
	})
}

func TestRestartDeletesNoDeadMemberEarly(t *testing.T) {
	run(t, fixed(3, 9), func(w *world) {
		w.die("p-1")
		w.wait(15 * time.Minute)
		w.cause(troubles{dead: "p-1"})
		w.die("p-4")
		w.wait(15 * time.Minute)
		w.kill()
		w.lead()
		w.wait(9 * time.Minute)
		w.equal("members", w.names(), "p-1 p-2 p-3 p-4")
		w.has(2, 5, 1)
	})
}

func TestFullPoolKeepsDeadMember(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(3, 3), func(w *world) {
		w.die("p-1")
		w.wait(time.Hour)
		w.has(2, 3, 0)
		w.equal("limit", w.limit(), "MaxInstances")
	})
}

func TestDeadMemberWithoutRepairIsReported(t *testing.T) {
	for name, size := range map[string]int{"alone in its zone": 3, "half of the pool": 2} {
		t.Run(name, func(t *testing.T) {
			run(t, inZones(int32(size), 8), func(w *world) {
				w.die("p-b-1")
				w.wait(9 * time.Minute)
				w.equal("limit", w.limit(), "WithinLimits")
				w.wait(5 * time.Minute)
				w.has(size-1, size, 0)
				w.says("MemberUnreachable", `"drain p-b-1 -n crawl"`)
				must(proxy.Update(w.Context(), w.records, key("p-b-1"), w.records.UpdateMeta, func(p *proxy.Proxy) error {
					p.Annotations[proxy.DrainAnnotation] = "true"
					return nil
				}))
				w.wait(2 * time.Minute)
				w.has(size, size+1, 1)
				w.equal("limit", w.limit(), "WithinLimits")
			})
		})
	}
}

func TestRepairsAndFailingProbeURLsAreNoLimit(t *testing.T) {
	run(t, fixed(7, 10), func(w *world) {
		w.cause(troubles{urlFails: "p-1"})
		w.die("p-2", "p-3")
		before := w.pool().Status.Condition(pool.Limited)
		w.wait(20 * time.Minute)
		w.has(6, 9, 2)
		w.equal("Limited", w.pool().Status.Condition(pool.Limited), before)
	})
}

func TestOtherFailuresOfProbesReplaceNone(t *testing.T) {
	testenv.Simulation(t)
	for name, trouble := range map[string]troubles{
		"the URL fails":         {urlFails: "p-"},
		"the URL fails for one": {urlFails: "p-a-1"},
		"one zone is cut off":   {cutOff: []string{"a"}},
		"all zones are cut off": {cutOff: []string{"a", "b", "c"}},
		"most are not Ready":    {cutOff: []string{"a", "b"}, dead: "p-c-1"},
	} {
		t.Run(name, func(t *testing.T) {
			spec := fixed(9, 20)
			spec.Zones = []string{"a", "b", "c"}
			run(t, spec, func(w *world) {
				w.cause(trouble)
				w.wait(time.Hour)
				w.has(w.offered(), 9, 0)
				w.cause(troubles{})
				w.wait(5 * time.Minute)
				w.has(9, 9, 0)
			})
		})
	}
}

func TestMemberThatServesPagesStays(t *testing.T) {
	run(t, fixed(3, 8), func(w *world) {
		w.die("p-1")
		for range 6 {
			w.wait(8 * time.Minute)
			w.served("crawl/p-1")
		}
		w.has(2, 3, 0)
	})
}

func TestInterruptedRepairKeepsItsSuccessor(t *testing.T) {
	testenv.Simulation(t)
	for name, interrupt := range map[string]func(*world){
		"restart":       func(w *world) { w.kill(); w.lead() },
		"the URL fails": func(w *world) { w.cause(troubles{dead: "p-4", urlFails: "p-"}) },
		"partition":     func(w *world) { w.cause(troubles{cutOff: []string{""}}) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, fixed(3, 8), func(w *world) {
				w.die("p-1")
				for range 3 {
					w.cause(troubles{dead: "p-4"})
					w.wait(15 * time.Minute)
					interrupt(w)
					w.wait(3 * time.Minute)
				}
				w.equal("members", w.names(), "p-1 p-2 p-3 p-4")
				w.cause(troubles{})
				w.wait(2 * time.Minute)
				w.equal("members", w.names(), "p-2 p-3 p-4")
				w.has(3, 4, 1)
			})
		})
	}
}

func TestSurplusDuringAnOutageIsNoSuccessor(t *testing.T) {
	testenv.Simulation(t)
	for _, trouble := range []troubles{{urlFails: "p-"}, {cutOff: []string{"a"}}, {cutOff: []string{"a", "b", "c"}}} {
		spec := fixed(6, 9)
		spec.Zones = []string{"a", "b", "c"}
		run(t, spec, func(w *world) {
			before := w.names()
			w.cause(trouble)
			for _, n := range []int32{6, 7, 6} {
				w.scale(n)
				w.wait(15 * time.Minute)
			}
			w.equal("members", w.names(), before)
		})
	}
}

func TestSuccessorReplacesNoMemberThatAcceptsConnections(t *testing.T) {
	run(t, fixed(5, 8), func(w *world) {
		w.locked(func() { w.boot = 5 * time.Minute })
		w.wait(10 * time.Minute)
		w.cause(troubles{dead: "p-2", urlFails: "p-1"})
		w.wait(12 * time.Minute)
		w.cause(troubles{urlFails: "p-1"})
		w.wait(10 * time.Minute)
		w.equal("members", w.names(), "p-1 p-2 p-3 p-4 p-5")
	})
}
