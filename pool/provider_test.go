package pool_test

import (
	"testing"
	"time"

	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// restartWith restarts the fleet with other providers. The template gets the first.
func (w *world) restartWith(providers ...string) {
	w.kill()
	w.providers = providers
	w.edit(func(s *pool.Spec) { s.Template.Provider = providers[0] })
	w.lead()
}

func TestRenamedProviderCostsNoMachine(t *testing.T) {
	for _, places := range []int32{3, 8} {
		run(t, fixed(3, places), func(w *world) {
			w.restartWith("renamed")
			w.wait(20 * time.Minute)
			w.has(3, 3, 0)
			w.says("UnknownProvider", `configure "lab" again`)
			w.restartWith("renamed", "lab")
			w.wait(10 * time.Minute)
			w.has(3, 6, 3)
			w.equal("limit", w.limit(), "WithinLimits")
		})
	}
}

func TestPoolWaitsForTheReconcilerToFindAProviderUnknown(t *testing.T) {
	run(t, fixed(3, 8), func(w *world) {
		w.restartWith("renamed")
		resume := w.pause()
		w.wait(5 * time.Second)
		resume()
		w.wait(5 * time.Minute)
		w.has(3, 3, 0)
	})
}

func TestMemberOfUnknownProviderIsReplacedOnceItFails(t *testing.T) {
	for _, places := range []int32{4, 8} {
		run(t, fixed(3, places), func(w *world) {
			w.restartWith("renamed")
			w.die("p-1")
			w.wait(20 * time.Minute)
			w.has(3, 4, 0)
			w.die("p-2", "p-3")
			w.wait(20 * time.Minute)
			w.says("UnknownProvider", `configure "lab" again`)
		})
	}
}

func TestMemberOfUnknownProviderOutlastsReplacementsForAge(t *testing.T) {
	spec := fixed(2, 8)
	spec.MaxAge = proxy.Duration(20 * time.Minute)
	run(t, spec, func(w *world) {
		w.restartWith("renamed")
		w.scale(3)
		w.wait(30 * time.Minute)
		w.has(3, 4, 1)
	})
}
