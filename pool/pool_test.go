package pool_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

func onDemand(maxInstances int32) pool.Spec {
	s := fixed(0, maxInstances)
	s.Demand = &pool.Demand{}
	return s
}

func zoned(replicas int32, zones ...string) pool.Spec {
	s := fixed(replicas, 10)
	s.Zones = zones
	return s
}

func TestRaisingTheNumberDeletesNothing(t *testing.T) {
	run(t, zoned(3, "a", "b"), func(w *world) {
		w.scale(6)
		w.wait(time.Minute)
		w.has(6, 6, 0)
		w.equal("members", w.names(), "p-a-1 p-a-2 p-a-3 p-b-1 p-b-2 p-b-3")
		usage := w.pool().Status.Usage
		w.equal("instance hours per hour", fmt.Sprintf("%.2f", usage.Hours(time.Now().Add(time.Hour))-usage.Hours(time.Now())), "6.00")
	})
}

func TestShrinkingByOneWhileOthersStartRemovesOne(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(2, 10), func(w *world) {
		w.scale(6)
		w.wait(boot / 2)
		w.scale(5)
		w.equal("fewest offered", w.fewestOffered(time.Minute), 2)
		w.has(5, 6, 1)
	})
}

func TestShrinkingTakesTheLeastLeasedAfterMinAge(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(3, 3)
	spec.MinAge = proxy.Duration(5 * time.Minute)
	run(t, spec, func(w *world) {
		must(w.leases.Acquire(w.Context(), lease.Request{TTL: time.Hour, Exclude: []string{"crawl/p-1", "crawl/p-2"}}))
		w.scale(2)
		w.wait(2 * time.Minute)
		w.has(3, 3, 0)
		w.wait(2 * time.Minute)
		w.scale(1)
		w.wait(time.Minute)
		w.equal("members", w.names(), "p-3")
	})
}

func TestDemandWakesGrowsAndSleeps(t *testing.T) {
	run(t, onDemand(10), func(w *world) {
		w.equal("a sleeping pool", w.pool().Status.Condition(pool.Ready).Status, proxy.True)
		for i, name := range []string{"typo", "p"} {
			for range 60 {
				_, err := w.leases.Acquire(w.Context(), lease.Request{Selector: map[string]string{"pool": name}})
				none, _ := errors.AsType[*lease.NoMatch](err)
				w.equal("Starting", none.Starting && none.RetryAfter > 0, i == 1)
				w.wait(time.Second / 4)
			}
			w.wait(time.Minute)
			w.has(i, i, 0)
		}
		w.hold(40, time.Minute)
		w.wait(time.Minute)
		w.has(5, 5, 0)
		w.release()
		w.wait(11 * time.Minute)
		w.has(0, 5, 5)
	})
}

func TestUnhealthyMemberIsNoCapacity(t *testing.T) {
	testenv.Simulation(t)
	run(t, onDemand(10), func(w *world) {
		w.hold(1, time.Minute)
		w.cause(troubles{dead: "p-1"})
		for range 20 {
			w.release()
			w.hold(1, 0)
			w.wait(time.Minute)
		}
		w.has(1, 2, 1)
	})
}

func TestLaterMemberThatNeverGetsReadyLimitsThePool(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(2, 2), func(w *world) {
		w.wait(20 * time.Minute)
		w.equal("limit", w.limit(), "TemplateFails")
	}, func(w *world) { w.dead = "p-2" })
}

func TestNeedThatSwingsWithinSettleChangesNothing(t *testing.T) {
	testenv.Simulation(t)
	run(t, onDemand(10), func(w *world) {
		for range 3 {
			w.hold(24, 2*time.Minute)
			w.wait(10 * time.Second)
			w.release()
			w.wait(9 * time.Minute)
			w.has(3, 3, 0)
		}
		for range 12 { // leases that no sample sees
			w.hold(1, 0)
			w.release()
			w.wait(time.Minute)
		}
		w.has(1, 3, 2)
	})
}

func TestOnlyLackOfCapacityBuysMembers(t *testing.T) {
	testenv.Simulation(t)
	for name, c := range map[string]struct {
		rule    lease.Rule
		outcome lease.Outcome
		want    int
	}{
		"cooldown":    {lease.Rule{Name: site}, lease.Banned, 1},
		"rate":        {lease.Rule{Name: site, Rate: 0.01}, lease.OK, 1},
		"interval":    {lease.Rule{Name: site, Interval: time.Minute, MaxPerProxy: 5}, lease.OK, 1},
		"maxPerProxy": {lease.Rule{Name: site, MaxPerProxy: 5}, lease.OK, 5},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, onDemand(10), func(w *world) {
				w.equal("SetTargets", w.leases.SetTargets([]lease.Rule{c.rule}), nil)
				w.hold(1, time.Minute)
				w.release(c.outcome)
				w.hold(20, time.Minute)
				w.wait(time.Minute)
				w.has(c.want, c.want, 0)
			})
		})
	}
}

func TestNothingShrinksBeforeLeasesAreKnown(t *testing.T) {
	testenv.Simulation(t)
	run(t, onDemand(10), func(w *world) {
		w.hold(24, 2*time.Minute)
		w.release()
		w.kill()
		w.cause(troubles{notRestored: true})
		w.lead()
		w.wait(11 * time.Minute)
		w.cause(troubles{})
		w.wait(9 * time.Minute)
		w.has(3, 3, 0)
		w.wait(2 * time.Minute)
		w.has(0, 3, 3)
	})
}

func TestEditOfBusyPoolEndsAndNeverTakesAllDown(t *testing.T) {
	testenv.Simulation(t)
	for maxInstances, fewest := range map[int32]int{3: 2, 4: 3} {
		run(t, fixed(3, maxInstances), func(w *world) {
			w.hold(30, 0)
			w.image("next")
			w.equal("fewest offered", w.fewestOffered(20*time.Minute), fewest)
			w.has(3, 6, 3)
		})
	}
}

func TestEditOfAttributesKeepsTheInstances(t *testing.T) {
	run(t, fixed(2, 3), func(w *world) {
		w.edit(func(s *pool.Spec) { s.Template.Attributes = map[string]string{"tier": "gold"} })
		w.wait(time.Minute)
		must(w.leases.Acquire(w.Context(), lease.Request{Count: 2, Selector: map[string]string{"tier": "gold", "pool": "p"}}))
		w.has(2, 2, 0)
	})
}

func TestMembersMadeTogetherDoNotExpireTogether(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(10, 20)
	spec.MaxAge = proxy.Duration(time.Hour)
	run(t, spec, func(w *world) {
		w.wait(46 * time.Minute)
		w.has(10, 10, 0)
		w.equal("fewest offered", w.fewestOffered(15*time.Minute), 10)
		w.has(10, 20, 10)
		w.locked(func() { w.equal("spread over 5 minutes", w.deleted[9].Sub(w.deleted[0]) > 5*time.Minute, true) })
	})
}

func TestPoolOfOneRotates(t *testing.T) {
	testenv.Simulation(t)
	for maxInstances, fewest := range map[int32]int{1: 0, 2: 1} {
		spec := fixed(1, maxInstances)
		spec.MaxAge = proxy.Duration(10 * time.Minute)
		run(t, spec, func(w *world) {
			w.equal("fewest offered", w.fewestOffered(10*time.Minute), fewest)
			w.has(1, 2, 1)
		})
	}
}

func TestTemplateThatNeverGetsReadyCostsOneMachine(t *testing.T) {
	testenv.Simulation(t)
	for maxInstances, lost := range map[int32]int{10: 1, 20: 0} {
		run(t, fixed(10, maxInstances), func(w *world) {
			w.image(badImage)
			w.wait(20 * time.Minute)
			w.has(10-lost, 11, lost)
			w.equal("limit", w.limit(), "TemplateFails")
			w.image("")
			w.wait(2 * time.Minute)
			w.has(10, 11+lost, 1+lost)
		})
	}
	run(t, fixed(10, 10), func(w *world) { w.has(0, 1, 0) }, func(w *world) { w.image(badImage) })
}

func TestBudgetBoundsMachinesThatDieAtBoot(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(1, 1)
	spec.CreatesPerHour = 3
	run(t, spec, func(w *world) {
		w.kill()
		w.lead()
		w.wait(55 * time.Minute)
		w.has(0, 3, 3)
		w.equal("limit", w.limit(), "CreatesPerHour")
		w.cause(troubles{})
		w.wait(7 * time.Minute)
		w.has(1, 4, 3)
	}, func(w *world) { w.diesAtBoot = true })
}

func TestBudgetCountsAnInstanceFromItsLastAttempt(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(1, 3)
	spec.CreatesPerHour = 2
	run(t, spec, func(w *world) {
		w.wait(20 * time.Minute)
		w.has(0, 0, 0)
		w.cause(troubles{})
		w.wait(20 * time.Minute)
		w.has(1, 1, 0)
		w.equal("creates left", w.pool().CreatesLeft(time.Now()), 1)
		w.scale(3)
		w.wait(35 * time.Minute) // over an hour after the first attempt
		w.has(2, 2, 0)
		w.wait(30 * time.Minute)
		w.has(3, 3, 0)
	}, func(w *world) { w.failsCreates = []string{""} })
}

func TestIgnoredDeletesStopFurtherCreates(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(3, 4), func(w *world) {
		w.cause(troubles{ignoresDeletes: true})
		w.image("next")
		w.wait(15 * time.Minute)
		w.has(3, 4, 0)
		w.equal("limit", w.limit(), "MaxInstances")
	})
}

func TestFullZoneRests(t *testing.T) {
	testenv.Simulation(t)
	run(t, zoned(4, "a", "b"), func(w *world) {
		w.wait(10 * time.Minute)
		w.equal("members", w.names(), "p-b-1 p-b-2 p-b-3 p-b-4")
		w.cause(troubles{})
		w.scale(5)
		w.wait(time.Minute)
		w.equal("members", w.names(), "p-a-1 p-b-1 p-b-2 p-b-3 p-b-4")
		w.equal("resting zones", len(w.pool().Status.Resting), 0)
	}, func(w *world) { w.full = []string{"a"} })
}

func TestNoCapacityAnywhereCausesNoChurn(t *testing.T) {
	testenv.Simulation(t)
	run(t, zoned(1, "a", "b"), func(w *world) {
		w.cause(troubles{full: []string{"a", "b"}})
		w.scale(6)
		w.wait(80 * time.Minute)
		w.locked(func() { w.equal("members ever declared", w.puts, 6) })
		w.equal("limit", w.limit(), "NoCapacity")
		w.equal("rest", w.pool().Status.Resting[0].For, proxy.Duration(time.Hour))
		w.cause(troubles{full: []string{"a"}})
		w.wait(7 * time.Minute)
		w.has(6, 6, 0)
	})
}

func TestStaleCacheMakesNoExtraMachine(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(3, 10), func(w *world) {
		w.kill()
		w.cause(troubles{uncached: "p-2"})
		w.lead()
		w.wait(time.Minute)
		w.has(3, 3, 0)
	})
}

func TestGrowthThatOutlastsAPassIsNoFailure(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(1, 10), func(w *world) {
		w.cause(troubles{slowPuts: true})
		w.scale(10)
		for range 6 {
			w.wait(5 * time.Second)
			w.equal("limit", w.limit(), "WithinLimits")
		}
		w.wait(time.Minute)
		w.has(10, 10, 0)
	})
}

func TestApplyingWithoutReplicasKeepsTheScale(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(3, 5), func(w *world) {
		w.edit(func(s *pool.Spec) { s.Replicas = nil })
		w.wait(time.Minute)
		w.has(3, 3, 0)
	})
}

func TestDeletedPoolDrainsItsMembersAndNoOthers(t *testing.T) {
	run(t, fixed(2, 5), func(w *world) {
		w.hold(3, 0)
		w.edit(func(s *pool.Spec) { s.Paused, s.Replicas = true, new(int32(0)) })
		w.wait(time.Minute)
		w.has(3, 3, 0)
		w.equal("Delete", w.pools.Delete(w.Context(), key("p")), nil)
		w.wait(4 * time.Minute)
		w.has(1, 3, 0)
		w.equal("leaving", w.pool().Status.Leaving, 2)
		w.release()
		w.wait(20 * time.Second)
		w.equal("records", w.names(), "p-1")
		w.equal("pools", len(must(w.pools.List(w.Context()))), 0)
	}, func(w *world) {
		must(w.records.Put(w.Context(), key("p-1"), proxy.Declaration{Spec: w.spec.Template, Annotations: map[string]string{pool.Annotation: "p"}}, "other"))
	})
}

func TestReplaceOnBan(t *testing.T) {
	const ban, limit = lease.Banned, lease.RateLimited
	for name, c := range map[string]struct {
		replicas, maxInstances int32
		reports                []lease.Outcome
		oneAddress             bool
		replaced               int
		limit                  string
	}{
		"two bans":             {1, 2, []lease.Outcome{ban, ban}, false, 1, "WithinLimits"},
		"rate limits":          {1, 2, []lease.Outcome{ban, limit, limit, ban}, false, 0, "WithinLimits"},
		"no spare place":       {1, 1, []lease.Outcome{ban, ban}, false, 0, "MaxInstances"},
		"all members":          {3, 5, []lease.Outcome{ban, ban}, false, 1, "BansPersist"},
		"a shared address":     {1, 2, []lease.Outcome{ban, ban}, true, 3, "BansPersist"},
		"new addresses banned": {1, 2, []lease.Outcome{ban, ban, ban, ban, ban, ban, ban, ban, ban}, false, 3, "BansPersist"},
	} {
		t.Run(name, func(t *testing.T) {
			spec, n := fixed(c.replicas, c.maxInstances), int(c.replicas)
			spec.ReplaceOnBan = &pool.ReplaceOnBan{Targets: []string{site}}
			run(t, spec, func(w *world) {
				w.equal("SetTargets", w.leases.SetTargets([]lease.Rule{{Name: site, Cooldown: 3 * time.Minute}}), nil)
				for _, outcome := range c.reports {
					w.hold(n, time.Hour)
					w.wait(time.Second / 16) // between two passes
					w.release(outcome)
				}
				w.wait(3 * time.Minute)
				w.has(n, n+c.replaced, c.replaced)
				w.equal("limit", w.limit(), c.limit)
			}, func(w *world) { w.oneAddress = c.oneAddress })
		})
	}
}

func TestAnyZoneGivesValidNames(t *testing.T) {
	long := strings.Repeat("z", 70)
	run(t, zoned(3, "Host_1.example", long+"a", long+"b"), func(w *world) { w.has(3, 3, 0) })
}

func TestInvalidPoolNamesEachField(t *testing.T) {
	err := pool.Validate(pool.Spec{
		Template: proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{}, Attributes: map[string]string{"pool": "x"}},
		Replicas: new(int32(1001)), CreatesPerHour: -1, Zones: []string{"a", "a"}, MaxAge: 1, MinAge: 2, DrainTimeout: -1,
		Demand: &pool.Demand{Free: new(int32(100)), Settle: -1}, ReplaceOnBan: &pool.ReplaceOnBan{After: -1},
	})
	for field := range strings.FieldsSeq(`template.mode template.endpoint template.provider template.attributes.pool replicas maxInstances
		createsPerHour zones minAge drainTimeout demand.free demand.settle replaceOnBan.targets replaceOnBan.after`) {
		if !strings.Contains(fmt.Sprint(err), "spec."+field+":") {
			t.Errorf("%s is not named in: %v", field, err)
		}
	}
}

func TestStoredInvalidPoolChangesNothing(t *testing.T) {
	run(t, fixed(2, 2), func(w *world) {
		w.kill()
		p := w.pool()
		p.Spec.MaxInstances = 0
		w.pools = pool.NewMemory(nil, p)
		w.lead()
		w.wait(time.Minute)
		w.has(2, 2, 0)
		w.equal("limit", w.limit(), "InvalidSpec")
	})
}

func TestDrainFromBeforeARestartRunsToItsEnd(t *testing.T) {
	run(t, fixed(1, 2), func(w *world) {
		w.hold(1, 0)
		w.cause(troubles{refusesCreates: true})
		w.scale(2)
		w.wait(time.Minute)
		w.scale(0)
		w.wait(time.Second)
		w.kill()
		w.lead()
		w.wait(4 * time.Minute)
		w.equal("members", w.names(), "p-1") // p-2 had no instance
		w.wait(2 * time.Minute)
		w.has(0, 1, 1)
	})
}

func TestIdleMemberThatIsDrainedAtItsStartIsDeleted(t *testing.T) {
	run(t, fixed(1, 3), func(w *world) {
		w.scale(2)
		deadline := time.Now().Add(2 * time.Second) // the drain must come before the next pass
		for {
			if p, err := w.records.Get(w.Context(), key("p-2")); err == nil && !p.Status.Instance.Planned.Std().IsZero() {
				break
			}
			if time.Now().After(deadline) {
				w.Fatal("the instance of p-2 is not planned after 2s")
			}
			w.wait(10 * time.Millisecond)
		}
		must(proxy.Update(w.Context(), w.records, key("p-2"), w.records.UpdateMeta, func(p *proxy.Proxy) error {
			p.Annotations[proxy.DrainAnnotation] = "true"
			return nil
		}))
		w.wait(time.Minute)
		w.has(2, 3, 1)
	})
}

func TestDrainWithoutATimeGetsDrainTimeout(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(1, 2), func(w *world) {
		w.hold(1, 0)
		p := must(w.records.Get(w.Context(), key("p-1")))
		p.Annotations[proxy.DrainAnnotation] = "true"
		must(w.records.UpdateMeta(w.Context(), p))
		w.wait(4 * time.Minute)
		w.has(1, 2, 0)
		w.wait(2 * time.Minute)
		w.has(1, 2, 1)
	})
}

func TestHealthCheckGoesToOneMemberFirst(t *testing.T) {
	testenv.Simulation(t)
	const right = "http://right.test/"
	for maxInstances, fewest := range map[int32]int{4: 3, 5: 4} {
		run(t, fixed(4, maxInstances), func(w *world) {
			w.check(badURL)
			w.equal("fewest offered", w.fewestOffered(20*time.Minute), fewest)
			w.equal("limit", w.limit(), "TemplateFails")
			w.check(right)
			w.equal("fewest offered", w.fewestOffered(3*time.Minute), fewest)
			w.has(4, 6, 2)
			for _, p := range must(proxy.View(w.Context(), w.records)).All() {
				w.equal("URL of "+p.Name, p.Spec.HealthCheck.URL, right)
			}
		})
	}
}

func TestPoolWithoutReadyMembersGetsAHealthCheckInPlace(t *testing.T) {
	testenv.Simulation(t)
	run(t, fixed(2, 2), func(w *world) {
		w.check("")
		w.wait(5 * time.Minute)
		w.has(2, 2, 0)
	}, func(w *world) { w.check(badURL) })
}

func TestFailedMemberDoesNotStopRotation(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(3, 3)
	spec.MaxAge = proxy.Duration(10 * time.Minute)
	run(t, spec, func(w *world) {
		w.cause(troubles{refusesCreates: true})
		w.wait(30 * time.Minute)
		w.has(2, 3, 1)
		w.locked(func() { w.equal("members ever declared", w.puts, 5) })
		w.cause(troubles{})
		w.wait(13 * time.Minute)
		w.has(3, 6, 3)
	})
}

func TestMaxAgeDoesNotRepeatATrial(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(2, 3)
	spec.MaxAge = proxy.Duration(10 * time.Minute)
	run(t, spec, func(w *world) {
		w.image(badImage)
		w.wait(20 * time.Minute)
		w.has(2, 3, 0)
		w.equal("limit", w.limit(), "TemplateFails")
	})
}

func TestFullPoolWithUnhealthyMemberWakesTheNext(t *testing.T) {
	testenv.Simulation(t)
	run(t, onDemand(1), func(w *world) {
		w.equal("Put", w.pools.Put(w.Context(), key("q"), onDemand(1), "test"), nil)
		w.hold(1, time.Minute)
		w.cause(troubles{dead: "p-1"})
		w.wait(2 * time.Minute)
		w.has(0, 1, 0)
		w.hold(1, time.Minute)
		w.has(1, 2, 0)
	}, func(w *world) { w.otherPlaces = 1 })
}

func TestPoolWithoutBudgetIsNotStarting(t *testing.T) {
	testenv.Simulation(t)
	spec := onDemand(2)
	spec.CreatesPerHour = 1
	run(t, spec, func(w *world) {
		ask := func(starting bool) {
			for range 10 {
				_, err := w.leases.Acquire(w.Context(), lease.Request{})
				none, _ := errors.AsType[*lease.NoMatch](err)
				w.equal("Starting", none.Starting, starting)
				w.wait(time.Second)
			}
		}
		ask(true) // also while the last create boots
		w.wait(12 * time.Minute)
		ask(false)
		w.equal("limit", w.limit(), "CreatesPerHour")
		_, err := w.leases.Acquire(w.Context(), lease.Request{})
		none, _ := errors.AsType[*lease.NoMatch](err)
		w.equal("the refusal names the budget", strings.Contains(err.Error(), "createsPerHour"), true)
		w.equal("minutes until a retry", int(none.RetryAfter.Minutes()), 48)
		w.wait(50 * time.Minute)
		ask(true)
	})
}

func TestIdleLeasesBuyNothing(t *testing.T) {
	testenv.Simulation(t)
	run(t, onDemand(10), func(w *world) {
		for range 12 { // the last ones are refused
			w.hold(1, 10*time.Second)
			w.idle()
			w.wait(10 * time.Second)
		}
		w.has(1, 1, 0)
		s := w.pool().Status.Sizing
		w.equal("working and idle leases", [2]int{s.Working, s.Idle}, [2]int{0, 10})
		w.wait(20 * time.Minute)
		w.release()
		w.wait(time.Minute)
		w.has(0, 1, 1)
	})
}

func TestRequestThatGetsNoRoomFromIdleLeasesBuysAMember(t *testing.T) {
	testenv.Simulation(t)
	run(t, onDemand(10), func(w *world) {
		w.hold(1, time.Minute)
		w.hold(9, 0)
		w.idle()
		w.hold(1, time.Minute)
		w.has(2, 2, 0)
	})
}

func TestDefaultBudgetFillsWakesAndRepairs(t *testing.T) {
	testenv.Simulation(t)
	spec := withLogin(onDemand(20))
	spec.Demand.Settle = proxy.Duration(time.Minute)
	run(t, spec, func(w *world) {
		w.hold(160, 5*time.Minute)
		w.release()
		w.wait(3 * time.Minute)
		w.has(0, 20, 20)
		w.hold(160, 5*time.Minute)
		w.scale(20)
		w.release()
		w.password("second")
		w.wait(20 * time.Minute)
		w.has(20, 60, 40)
	})
}

func TestReplacementWaitsForTheBudget(t *testing.T) {
	testenv.Simulation(t)
	spec := withLogin(fixed(5, 5))
	spec.CreatesPerHour = 8
	run(t, spec, func(w *world) {
		w.password("second")
		for range 20 { // also between a deletion and the create that follows it
			w.wait(7 * time.Second)
			w.kill()
			w.lead()
		}
		w.wait(10 * time.Minute)
		w.has(5, 8, 3)
		w.equal("limit", w.limit(), "CreatesPerHour")
		w.wait(time.Hour)
		w.has(5, 10, 5)
		w.equal("limit and reservations", fmt.Sprint(w.limit(), len(w.pool().Status.Reserved)), "WithinLimits0")
	})
}

func TestReservationOutlastsACacheThatLacksItsMember(t *testing.T) {
	run(t, fixed(1, 1), func(w *world) {
		w.hold(1, 0)
		w.image("two")
		w.wait(10 * time.Second)
		w.equal("reservations during the drain", len(w.pool().Status.Reserved), 1)
		w.cause(troubles{uncached: "p-1"})
		w.wait(10 * time.Second)
		w.equal("reservations without the member", len(w.pool().Status.Reserved), 1)
	})
}

func TestReservationOutlastsACacheThatLacksAMemberOfAFormerZone(t *testing.T) {
	spec := zoned(1, "a")
	spec.MaxInstances = 1
	run(t, spec, func(w *world) {
		w.hold(1, 0)
		w.edit(func(s *pool.Spec) { s.Zones = []string{"b"} })
		w.wait(10 * time.Second)
		w.equal("reservations during the drain", len(w.pool().Status.Reserved), 1)
		w.cause(troubles{uncached: "p-a-1"})
		w.wait(10 * time.Second)
		w.equal("reservations without the member", len(w.pool().Status.Reserved), 1)
	})
}

func TestFullPoolSetsACreateAsideWhileItDrains(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(2, 2)
	spec.CreatesPerHour = 3
	run(t, spec, func(w *world) {
		w.hold(20, 0)
		w.image("next")
		w.wait(time.Minute)
		w.equal("creates left for a repair", w.pool().CreatesLeft(time.Now()), 0)
		w.wait(10 * time.Minute)
		w.has(2, 3, 1)
	})
}

func TestFullPoolDrainsNothingIfARepairHasJustTakenTheLastCreate(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(2, 2)
	spec.CreatesPerHour = 3
	run(t, spec, func(w *world) {
		w.cause(troubles{beforeAct: func() {
			w.cause(troubles{})
			p := w.pool()
			p.Status.Creates[0].Count++
			w.equal("UpdateStatus", w.pools.UpdateStatus(w.Context(), p), nil)
		}})
		w.image("next")
		w.wait(10 * time.Minute)
		w.has(2, 2, 0)
	})
}

func TestDrainingMemberLeavesItsCreateToItsSuccessor(t *testing.T) {
	testenv.Simulation(t)
	spec := withLogin(fixed(2, 2))
	spec.CreatesPerHour, spec.DrainTimeout = 3, proxy.Duration(30*time.Minute)
	run(t, spec, func(w *world) {
		w.hold(20, 0)
		w.image("next")
		w.wait(time.Minute)
		w.password("second")
		w.wait(20 * time.Minute)
		w.has(1, 2, 0)
		w.wait(15 * time.Minute)
		w.has(2, 3, 1)
	})
}

func TestMembersThatAreBannedTogetherGetOneNewAddress(t *testing.T) {
	testenv.Simulation(t)
	for _, n := range []int{2, 4} {
		spec := fixed(int32(n), 10)
		spec.ReplaceOnBan = &pool.ReplaceOnBan{Targets: []string{site}, After: 1}
		run(t, spec, func(w *world) {
			for range 20 { // the site bans every address
				w.hold(n, 0)
				w.release(lease.Banned)
				w.wait(5 * time.Second)
			}
			w.kill()
			w.lead()
			w.wait(5 * time.Minute)
			w.has(n, n+1, 1)
			w.equal("limit and banned members", fmt.Sprint(w.limit(), w.pool().Status.Sizing.Banned), fmt.Sprint("BansPersist", n))
		}, func(w *world) { w.leaseFile = filepath.Join(w.TempDir(), "leases.db") })
	}
}

func TestNewAddressThatIsBannedAtOnceIsTheOnlyOne(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(3, 10)
	spec.ReplaceOnBan = &pool.ReplaceOnBan{Targets: []string{site}, After: 1}
	run(t, spec, func(w *world) {
		w.hold(3, 0)
		w.release(lease.Banned)
		for range 8 { // a client waits for the new member, and is banned before the next pass
			w.hold(1, 30*time.Second)
			w.release(lease.Banned)
		}
		w.wait(time.Minute)
		w.has(3, 4, 1)
	})
}

func TestBansThatEndAndReturnGetOneNewAddress(t *testing.T) {
	testenv.Simulation(t)
	spec := fixed(3, 10)
	spec.ReplaceOnBan = &pool.ReplaceOnBan{Targets: []string{site}, After: 1}
	run(t, spec, func(w *world) {
		w.equal("SetTargets", w.leases.SetTargets([]lease.Rule{{Name: site, Cooldown: boot / 4}}), nil)
		for range 2 { // each ban ends before a successor is Ready
			w.hold(3, 0)
			w.release(lease.Banned)
			w.wait(boot * 3 / 4)
		}
		w.wait(2 * time.Minute)
		w.has(3, 4, 1)
	})
}

func TestSlowPoolDelaysNoOther(t *testing.T) {
	run(t, fixed(1, 5), func(w *world) {
		w.cause(troubles{slowPool: "a"})
		w.equal("Put", w.pools.Put(w.Context(), key("a"), fixed(1, 1), "test"), nil)
		w.wait(2 * time.Second)
		w.scale(5)
		w.wait(2 * time.Second)
		w.has(1, 5, 0)
	})
}
