package route_test

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

func TestPaceNoneOnlyRetries(t *testing.T) {
	testenv.Simulation(t)
	for _, refusal := range []int{http.StatusForbidden, http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		eachSetup(t, func(f *rig) {
			testenv.Check(f, f.store.SetTargets([]lease.Rule{{Name: "shop.test", Pace: lease.PaceNone}}))
			var requests atomic.Int32
			f.site("a", func(w http.ResponseWriter, _ *http.Request) {
				if requests.Add(1)%4 != 0 {
					w.WriteHeader(refusal)
				}
			})
			for n := range 40 {
				f.takes(0, "200 a", func() string { return f.page(shop(""), "/item/", n) })
			}
			f.equal("requests", requests.Load(), 160)
			f.equal("reports", &f.store.Faults, "")
		})
	}
}
