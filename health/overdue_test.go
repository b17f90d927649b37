package health_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/health"
)

// deafEngine runs an engine whose prober ignores its context, and succeeds after wait has returned.
func deafEngine(t *testing.T, wait func(health.Target)) (set func(key, incarnation string), verdict func(key, incarnation string) health.Verdict) {
	e, err := health.New(health.Config{Workers: 2, Prober: health.ProberFunc(func(_ context.Context, target health.Target) health.Result {
		wait(target)
		return health.Result{OK: true}
	})})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- e.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	set = func(key, incarnation string) {
		err := e.Set(health.Target{Key: key, Incarnation: incarnation, Scheme: "http", Host: "192.0.2.1", Port: 3128, URL: "http://example.com/", Timeout: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
	}
	return set, func(key, incarnation string) health.Verdict {
		s, _ := e.Snapshot(key, incarnation)
		return s.Verdict
	}
}

func TestSlowProberThatKeepsItsDeadlinePasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set, verdict := deafEngine(t, func(target health.Target) { time.Sleep(target.Timeout + 900*time.Millisecond) })
		set("a", "1")
		time.Sleep(5 * time.Minute)
		if got := verdict("a", "1"); got != health.Healthy {
			t.Errorf("the verdict is %s", got)
		}
	})
}

func TestOverdueProbeFailsUntilItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		released := make(chan struct{})
		set, verdict := deafEngine(t, func(target health.Target) {
			if target.Incarnation == "1" {
				calls.Add(1)
				<-released
			}
		})
		set("a", "1")
		set("replaced", "1")
		time.Sleep(10 * time.Minute)
		set("replaced", "2")
		time.Sleep(10 * time.Minute)
		if verdict("a", "1") != health.Unhealthy || verdict("replaced", "2") != health.Healthy || calls.Load() != 2 {
			t.Errorf("after %d calls, the stuck target is %s, and a successor %s", calls.Load(), verdict("a", "1"), verdict("replaced", "2"))
		}
		close(released)
		time.Sleep(10 * time.Minute)
		if got := verdict("a", "1"); got != health.Healthy {
			t.Errorf("after the call has returned, the verdict is %s", got)
		}
	})
}

func TestOverdueProbesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		released := make(chan struct{})
		defer close(released)
		set, verdict := deafEngine(t, func(target health.Target) {
			if target.Key != "good" {
				calls.Add(1)
				<-released
			}
		})
		set("good", "1")
		time.Sleep(time.Minute)
		for i := range 100 {
			set(fmt.Sprint(i), "1")
		}
		time.Sleep(20 * time.Minute)
		const most = 2*16 + 1 // the other worker may have begun a call
		if calls.Load() > most || verdict("good", "1") != health.Healthy || verdict("99", "1") != health.Unhealthy {
			t.Errorf("%d calls are stuck; the good target is %s, and a silent one %s", calls.Load(), verdict("good", "1"), verdict("99", "1"))
		}
	})
}

func TestOverdueProbeGoesOnToTheNextURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, err := health.New(health.Config{Prober: health.ProberFunc(func(_ context.Context, target health.Target) health.Result {
			if target.URL == "http://first.test/" {
				<-t.Context().Done()
			}
			return health.Result{OK: true}
		})})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = e.Run(t.Context()) }()
		err = e.Set(health.Target{Key: "a", Scheme: "http", Host: "192.0.2.1", Port: 3128, URLs: []string{"http://first.test/", "http://second.test/"}})
		time.Sleep(10 * time.Minute)
		if s, _ := e.Snapshot("a", ""); err != nil || s.Verdict != health.Healthy {
			t.Errorf("the verdict is %s, and the error %v", s.Verdict, err)
		}
	})
}
