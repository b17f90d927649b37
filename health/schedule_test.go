package health_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/health"
)

// setSlow adds n targets with the default interval, whose probes take that long or time out.
func setSlow(t *testing.T, e *health.Engine, f *fake, name string, n int, delay time.Duration) {
	t.Helper()
	for i := range n {
		one := target(fmt.Sprint(name, "/", i))
		one.Interval = 30 * time.Second
		f.slow(one.Key, delay)
		set(t, e, one)
	}
}

func TestDefaultWorkersFindAGoodProxyAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		e := run(t, health.Config{Prober: f})
		setSlow(t, e, f, "dead", 200, time.Hour)
		tick()
		set(t, e, target(key))
		tick()
		if got := snapshot(t, e, key).Verdict; got != health.Healthy {
			t.Errorf("the verdict after a second is %q", got)
		}
	})
}

func TestDeadProxiesDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		e := run(t, health.Config{Prober: f, Workers: 8})
		setSlow(t, e, f, "dead", 200, time.Hour)
		time.Sleep(10 * time.Minute)
		setSlow(t, e, f, "good", 1, 0)
		tick()
		if len(f.started("good/0")) != 1 {
			t.Error("a new proxy waits")
		}
		time.Sleep(5 * time.Minute)
		synctest.Wait()
		if got := len(f.started("good/0")); got < 11 {
			t.Errorf("a healthy proxy had %d probes in ten intervals", got)
		}
	})
}

func TestOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		e := run(t, health.Config{Prober: f, Workers: 1})
		set(t, e, target(key))
		setSlow(t, e, f, "dead", 1, time.Hour)
		tick()
		setSlow(t, e, f, "good", 100, time.Second)
		time.Sleep(30 * time.Minute)
		if got := len(f.started("dead/0")); got < 3 {
			t.Errorf("an unhealthy proxy starves: %d probes", got)
		}
		e.Hurry(key)
		time.Sleep(12 * time.Second) // the running probe, and one that has waited longest
		if got := len(f.started(key)); got != 2 {
			t.Errorf("a reported proxy waits behind overdue ones: %d probes", got)
		}
	})
}

func TestWaitingForATickIsNotLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := script(t, 1, nil)
		s.probe(".")
		one := target("0")
		one.Interval = 100 * time.Millisecond
		set(t, s.Engine, one)
		s.log.Drain()
		time.Sleep(2 * time.Minute)
		if got := s.log.String(); got != "" {
			t.Errorf("an idle engine logged: %s", got)
		}
	})
}
