package pool_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

var walks = flag.Uint64("walks", 4, "number of random histories")

func TestFirstWalk(t *testing.T) {
	testenv.Simulation(t)
	walkSeeds(t, 0, 1)
}

func TestWalk(t *testing.T) {
	testenv.LongSimulation(t)
	walkSeeds(t, 1, *walks)
}

// Whatever happens, the checks of the world hold. When the troubles end, the pool reaches its spec, and neither idle leases nor
// a pace keep it larger.
func walkSeeds(t *testing.T, from, to uint64) {
	for seed := from; seed < to; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			spec := withLogin(fixed(2, 3+r.Int32N(4)))
			spec.Zones, spec.CreatesPerHour, spec.Template.MaxLeases = []string{"a", "b"}, 8+r.Int32N(30), 2
			spec.ReplaceOnBan = &pool.ReplaceOnBan{Targets: []string{site}, After: 1}
			run(t, spec, func(w *world) {
				stop := func() {}
				for range 100 {
					if w.randomStep(r); r.IntN(8) == 0 {
						stop()
						stop = w.crawl(&shop{each: 0.5 * float64(r.IntN(2)), all: 1, burst: 2, latency: time.Second / 5}, gateway, r.IntN(6))
					}
					w.wait(time.Second << r.IntN(8))
				}
				stop()
				w.cause(troubles{})
				w.release()
				w.edit(func(s *pool.Spec) { s.Demand, s.ReplaceOnBan, s.MaxAge, s.CreatesPerHour = nil, nil, 0, 100 })
				w.image("last")
				w.check("")
				w.scale(3)
				w.wait(20 * time.Minute)
				s := w.pool().Status
				w.equal("offered and due, as the pool "+s.Next, [2]int{w.offered(), s.Due}, [2]int{3, 0})
				w.locked(func() { w.equal("instances", len(w.instances), 3) })
				w.idleAndPacedCrawl()
			}, func(w *world) { w.leaseFile = filepath.Join(w.TempDir(), "leases.db") })
		})
	}
}

// idleAndPacedCrawl checks that idle leases and a client that waits for a pace need one member.
func (w *world) idleAndPacedCrawl() {
	w.equal("SetTargets", w.leases.SetTargets([]lease.Rule{{Name: site, Interval: 5 * time.Second}}), nil)
	w.hold(3, time.Minute)
	w.idle()
	w.edit(func(s *pool.Spec) {
		s.Replicas, s.Demand = new(int32(0)), &pool.Demand{Settle: proxy.Duration(time.Minute)}
	})
	defer w.crawl(&shop{latency: time.Second / 5}, gateway, 1)()
	w.wait(10 * time.Minute)
	w.equal("members and limit", fmt.Sprint(w.size(), " ", w.limit()), "1 Pace")
}

func (w *world) randomStep(r *rand.Rand) {
	switch r.IntN(14) {
	case 0:
		w.scale(r.Int32N(w.spec.MaxInstances + 1))
	case 1:
		w.image([]string{"one", "two", "three", badImage}[r.IntN(4)])
	case 2:
		w.edit(func(s *pool.Spec) {
			s.Demand = []*pool.Demand{nil, {Settle: proxy.Duration(time.Minute), GrowOnPace: r.IntN(2) == 0}}[r.IntN(2)]
			s.MaxAge = proxy.Duration(r.IntN(2)) * proxy.Duration(5*time.Minute)
		})
	case 3, 4:
		w.hold(1+r.IntN(5), 0)
	case 5:
		w.release([]lease.Outcome{lease.OK, lease.OK, lease.Banned}[r.IntN(3)])
	case 6:
		w.kill()
		w.lead()
	case 7:
		w.check([]string{"", "http://right.test/", badURL}[r.IntN(3)])
	case 8:
		w.password(fmt.Sprint(r.IntN(3)))
	case 9:
		w.idle()
	case 10:
		if names := strings.Fields(w.names()); len(names) > 0 {
			w.die(names[r.IntN(len(names))])
			w.wait(time.Duration(r.IntN(2)) * 11 * time.Minute)
		}
	case 11:
		zones := [][]string{{"a"}, {"b"}, {"a", "b"}}[r.IntN(3)]
		w.cause([]troubles{{down: zones, cutOff: zones}, {silent: zones}, {failsCreates: zones}, {losesAnswers: zones}, {cutOff: zones}}[r.IntN(5)])
	default:
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		w.cause([]troubles{{}, {}, {full: []string{"a"}}, {full: []string{"a", "b"}}, {ignoresDeletes: true}, {diesAtBoot: true},
			{uncached: "p-a-1"}, {fails: func() bool { return own.IntN(3) == 0 }}}[r.IntN(8)])
	}
}
