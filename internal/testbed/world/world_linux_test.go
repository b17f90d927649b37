package world

import (
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestSitesLimitAndBanByExit(t *testing.T) {
	t.Run("loopback", func(t *testing.T) { checkLimitAndBan(t, New(t)) })
	t.Run("in memory", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { checkLimitAndBan(t, On(t, mocknet.InMemory(t))) })
	})
}

func checkLimitAndBan(t *testing.T, w *World) {
	w.Sites.Limit(Host(0), Limit{Interval: time.Hour, Burst: 2, BanAfter: 2})
	for _, scheme := range []string{"http", "socks5h"} {
		p := w.StartProxy(ProxyConfig{Scheme: scheme})
		w.Sites.Ban(Host(2), p.Exit)
		for _, site := range []int{0, 0, 0, 0, 0, 1, 2} {
			Get(t.Context(), w.Client(p.URL), "https://"+Host(site))
		}
		var got []int
		for _, h := range w.Sites.Hits() {
			if h.Exit == p.Exit {
				got = append(got, h.Status)
			}
		}
		if want := []int{200, 200, 429, 429, 403, 200, 403}; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", scheme, got, want)
		}
	}
}

func TestLimitAllowsItsRate(t *testing.T) {
	var s standing
	limit, now := Limit{Interval: time.Second, Burst: 3}, time.Now()
	for i := range 1000 {
		s, _ = limit.admit(s, now.Add(time.Duration(i)*100*time.Millisecond))
	}
	if pages := 1000 - s.refusals; pages != 3+99 {
		t.Errorf("%d pages in 99.9 seconds, want the burst and one a second", pages)
	}
}

func TestUsageCountsEveryByte(t *testing.T) {
	w := New(t)
	p := w.StartProxy(ProxyConfig{})
	c, err := net.Dial("tcp", p.Address())
	testenv.Check(t, err)
	defer c.Close()
	up, _ := fmt.Fprintf(c, "CONNECT %s:80 HTTP/1.0\r\n\r\nGET / HTTP/1.0\r\n\r\n", Host(0))
	down, _ := io.Copy(io.Discard, c)
	if got, want := p.Usage(), (Usage{Connections: 1, Up: int64(up), Down: down}); got != want || len(w.Sites.Hits()) != 1 {
		t.Errorf("got %+v for %d pages, want %+v for one", got, len(w.Sites.Hits()), want)
	}
}
