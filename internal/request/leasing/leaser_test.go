package leasing_test

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/request/classify"
	"github.com/proxyfleet/fleet/internal/request/history"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/internal/request/leasing"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

// withLeaser runs a test with a request that may wait for a minute, and with proxies that have room for one lease each.
func withLeaser(t *testing.T, session string, proxies []string, test func(*testing.T, *leasing.Leaser)) {
	synctest.Test(t, func(t *testing.T) {
		store, err := lease.NewMemory(lease.Config{})
		testenv.Check(t, err)
		for _, name := range proxies {
			store.Set(lease.Candidate{Key: name, Endpoint: lease.Endpoint{Name: name, Scheme: "http", Host: name, Port: 1}, MaxLeases: 1, Healthy: true})
		}
		k, log := &keeper.Keeper{Store: store}, slog.New(slog.DiscardHandler)
		l, err := leasing.NewSource(leasing.Config{Keeper: k, Logger: log}).Begin(leasing.Request{Target: "shop", Session: session, Wait: time.Minute})
		testenv.Check(t, err)
		keys := history.Keys{}
		keys.Target, keys.Session = "shop", session != ""
		l.Open(leasing.Opening{Visit: history.NewClient(store, k.Report, log).Visit(keys), Host: "shop"})
		test(t, l)
	})
}

// refused returns the past of a request whose first attempt has got a 403. The lease is still open.
func refused(t *testing.T, l *leasing.Leaser) leasing.Past {
	g, err := l.Next(t.Context(), leasing.Past{}, nil)
	testenv.Check(t, err)
	tried := leasing.Tried{Lease: g.Lease, Proxy: g.Lease.Proxy.FullName(), Result: classify.Result{Kind: classify.Forbidden}}
	return leasing.Past{Attempts: []leasing.Tried{tried}, Retries: 3, Left: func() int { return 3 }}
}

func TestStepDecidesOnTheNextLease(t *testing.T) {
	for name, c := range map[string]struct {
		proxies []string
		step    leasing.Step
		want    string // or "" for none
		after   time.Duration
	}{
		"a retry avoids the proxy":  {[]string{"a", "b"}, leasing.Step{}, "b", 0},
		"unless it is the only one": {[]string{"a"}, leasing.Step{}, "a", 0},
		"an exclusion is final":     {[]string{"a"}, leasing.Step{Exclude: leasing.ExcludeProxy}, "", 0},
		"a brief one passes":        {[]string{"a"}, leasing.Step{Exclude: leasing.ExcludeBriefly}, "a", leasing.LimitPause},
		"a pause comes first":       {[]string{"a", "b"}, leasing.Step{Pause: 5 * time.Second}, "b", 5 * time.Second},
	} {
		withLeaser(t, "", c.proxies, func(t *testing.T, l *leasing.Leaser) {
			past := refused(t, l)
			past.Attempts[0].Lease.Release()
			l.Apply(c.step, past.Attempts[0])
			began, got := time.Now(), ""
			g, err := l.Next(t.Context(), past, nil)
			if _, none := errors.AsType[*lease.NoMatch](err); !none {
				testenv.Check(t, err)
				got = g.Lease.Proxy.Name
				g.Lease.Release()
			}
			if took, left := time.Since(began), l.State(past).Wait; got != c.want || took != c.after || left != time.Minute-c.after {
				t.Errorf("%s: got %q after %v, with %v left to wait", name, got, took, left)
			}
		})
	}
}

func TestCopySharesTheLeaseIfItHasNoOther(t *testing.T) {
	for _, c := range []struct {
		session string
		proxies []string
		shares  bool
	}{{"", []string{"a", "b"}, false}, {"", []string{"a"}, true}, {"s", []string{"a", "b"}, true}} {
		withLeaser(t, c.session, c.proxies, func(t *testing.T, l *leasing.Leaser) {
			past := refused(t, l)
			past.Silent = &past.Attempts[0]
			defer past.Silent.Lease.Release()
			g, err := l.Next(t.Context(), past, nil)
			testenv.Check(t, err)
			defer g.Lease.Release()
			if shares := g.Lease == past.Silent.Lease; shares != c.shares {
				t.Errorf("%+v: the copy shares the lease: %t", c, shares)
			}
		})
	}
}
