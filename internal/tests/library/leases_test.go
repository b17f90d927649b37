package library

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestBanOutlastsItsRecord(t *testing.T) {
	vendor := &proxy.Endpoint{Scheme: proxy.HTTP, Host: "vendor.test", Port: 3128}
	for name, test := range map[string]struct {
		spec   proxy.Spec
		login  map[string]string // of the second record
		banned bool
	}{
		"no login":         {proxy.Spec{Mode: proxy.External, Endpoint: vendor}, nil, true},
		"another password": {proxy.Spec{Mode: proxy.External, Endpoint: vendor, Credentials: withLogin.Credentials}, newLogin, true},
		"another user": {proxy.Spec{Mode: proxy.External, Endpoint: vendor, Credentials: withLogin.Credentials},
			map[string]string{"username": "other", "password": "old"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, nil).run()
				s.secrets.Put("login", oldLogin)
				s.declare("one", test.spec)
				s.untilReady("one", 3128)
				l, err := s.acquire()
				s.check(err)
				s.check(s.Leases().Report(t.Context(), l.ID, lease.Report{Outcome: lease.Banned}))
				s.check(s.store.Delete(t.Context(), one))
				s.until("one", "gone", time.Minute, func(p *proxy.Proxy) bool { return p == nil })
				s.secrets.Put("login", test.login)
				s.declare("one", test.spec)
				s.untilReady("one", 3128)
				_, err = s.acquire()
				if none, refused := errors.AsType[*lease.NoMatch](err); refused != test.banned || refused && none.InCooldown != 1 {
					t.Errorf("a lease on the second record: %v", err)
				}
				s.declare("two", proxy.Spec{Mode: proxy.External, Endpoint: vendor})
				s.untilReady("two", 3128)
				s.check(second(s.acquire())) // the host is no exit
				s.ends()
			})
		})
	}
}

// After a short outage the proxies are suspended, and after a long one unhealthy too.
func TestOutageCostsAtMostFiveSecondsMore(t *testing.T) {
	for _, outage := range []time.Duration{2 * time.Second, 4500 * time.Millisecond, 50 * time.Second, 3 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, nil).run()
			for i := range 10 {
				s.declare(fmt.Sprint("p", i), proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: "vendor.test", Port: 3128}})
				s.untilReady(fmt.Sprint("p", i), 3128)
			}
			s.setFailing("vendor.test:3128", true)
			for l, err := s.acquire(); err == nil; l, err = s.acquire() {
				s.check(s.Leases().Report(t.Context(), l.ID, lease.Report{Outcome: lease.Failed}))
				s.check(s.Leases().Release(t.Context(), l.ID))
			}
			time.AfterFunc(outage, func() { s.setFailing("vendor.test:3128", false) })
			began := time.Now()
			_, err := s.Leases().Acquire(t.Context(), lease.Request{Wait: outage + 5*time.Second})
			if took := time.Since(began); err != nil || took < outage {
				t.Errorf("an outage of %v: after %v: %v", outage, took, err)
			}
			s.ends()
		})
	}
}
