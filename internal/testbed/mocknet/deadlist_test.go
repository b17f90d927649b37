package mocknet_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
)

func TestDeadList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := mocknet.NewDeadList(3, rand.New(rand.NewPCG(1, 2)).Float64)
		expect := func(when string, want [3]bool) {
			var got [3]bool
			for range 100 {
				got[d.Pick()] = true
			}
			if got != want {
				t.Errorf("%s: it picks %v, want %v", when, got, want)
			}
		}
		d.Note(0, false)
		expect("after a failure", [3]bool{false, true, true})
		time.Sleep(5 * time.Minute)
		expect("five minutes later", [3]bool{true, true, true})
		for proxy := range 3 {
			d.Note(proxy, false)
		}
		expect("after all have failed", [3]bool{true, true, true})
	})
}
