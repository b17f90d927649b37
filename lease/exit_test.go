package lease_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

func behind(exit, name string) lease.Candidate {
	c := proxy(name, 9)
	c.Exit = exit
	return c
}

func TestWaitersShareTheTrialOfAnExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory(t, lease.Config{}, behind("192.0.2.1", "a"), behind("192.0.2.1", "b"), behind("192.0.2.1", "c"))
		c := crawler{t, m}
		l := c.gets(forShop, "a")
		m.Remove("default/a")
		c.reports(l, lease.Banned, "")
		first := c.waits(t.Context(), lease.Request{Target: "shop", Wait: time.Hour, Exclude: []string{"default/c"}})
		time.Sleep(window)
		trial := c.got(first, "b", time.Now())
		second := c.waits(t.Context(), lease.Request{Target: "shop", Wait: time.Hour, Exclude: []string{"default/b"}})
		time.Sleep(time.Second)
		c.reports(trial, lease.OK, "")
		c.got(second, "c", time.Now())
	})
}

func TestUnreachableIsNoBan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory(t, lease.Config{Targets: []lease.Rule{{Name: "shop"}}}, behind("192.0.2.1", "a"), behind("192.0.2.1", "b"))
		c, onlyA := crawler{t, m}, lease.Request{Target: "shop", Exclude: []string{"default/b"}}
		for _, seconds := range []int{30, 60, 120, 240, 480, 600, 600} {
			l, length := c.gets(onlyA, "a"), time.Duration(seconds)*time.Second
			c.reports(l, lease.Unreachable, "")
			c.releases(l)
			c.getsNone(onlyA, lease.NoMatch{Considered: 1, InCooldown: 1, Excluded: 1, RetryAfter: length})
			c.releases(c.gets(forShop, "b"))
			c.releases(c.gets(forNews, "a"))
			time.Sleep(length)
		}
		if s := m.Targets()[0]; s.Bans+s.RateLimits > 0 {
			t.Errorf("statistics: %+v", s)
		}
	})
}
