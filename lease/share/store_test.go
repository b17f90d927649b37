package share_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/share"
	"github.com/proxyfleet/fleet/lease/valkeylog"
	"github.com/proxyfleet/fleet/secret"
)

func want(t testing.TB, want, err error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("the error is %v, want %v", err, want)
	}
}

// run runs a store until stop is called or the test ends. One without proxies is only a client.
func run(t testing.TB, url string, proxies ...lease.Candidate) (s *share.Store, stop func()) {
	t.Helper()
	return runWith(t, share.Config{Log: valkeylog.Config{URL: url}, ClientOnly: len(proxies) == 0}, proxies...)
}

func runWith(t testing.TB, c share.Config, proxies ...lease.Candidate) (s *share.Store, stop func()) {
	t.Helper()
	s, err := share.New(c)
	want(t, nil, err)
	for _, p := range proxies {
		s.Set(p)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		want(t, nil, <-ended)
	})
	t.Cleanup(stop)
	return s, stop
}

func theProxy() lease.Candidate {
	attributes := map[string]string{"region": "eu"}
	return lease.Candidate{Key: "a", Incarnation: "first", Exit: "192.0.2.1", MaxLeases: 1, Healthy: true, Attributes: attributes, Endpoint: lease.Endpoint{
		TLS:  lease.TLS{ServerName: "vendor.test"},
		Name: "a", Scheme: "http", Host: "a.test", Port: 3128, User: secret.New("anna"), Password: secret.New("hunter2\xff"), Attributes: attributes}}
}

// pair runs a holder and a second store, both with one proxy.
func pair(t *testing.T, url string) (holder, other *share.Store, stopHolder func()) {
	holder, stopHolder = run(t, url, theProxy())
	poll.Until(t, "a holder", holder.Holds)
	other, _ = run(t, url, theProxy())
	return holder, other, stopHolder
}

func acquire(t *testing.T, s lease.Store, r lease.Request) lease.Lease {
	t.Helper()
	g, err := s.Acquire(t.Context(), r)
	want(t, nil, err)
	return g.Leases[0]
}

func errorOf[T any](_ T, err error) error { return err }

func TestCalls(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		engine, ctx := valkeytest.Start(t, program, "user fleet on nopass ~{test}:* &{test}:* +@all -@dangerous").Released(), t.Context()
		holder, other, _ := pair(t, "valkey://fleet@127.0.0.1:"+engine.Port+"/test?"+valkeytest.LongTerm)
		request := lease.Request{ID: "r", Target: "shop", TTL: time.Hour, Selector: map[string]string{"region": "eu"}}
		remote, local := acquire(t, other, request), acquire(t, holder, request)
		if early := local.Expires.Sub(remote.Expires); early < 0 || early > time.Minute {
			t.Errorf("the client's lease ends %v before the holder's", early)
		}
		remote.Expires = local.Expires
		if d := cmp.Diff(local, remote) + cmp.Diff(theProxy().Endpoint, remote.Proxy); d != "" {
			t.Errorf("the lease changes on its way:\n%s", d)
		}
		want(t, lease.ErrRequestMismatch, errorOf(other.Acquire(ctx, lease.Request{ID: "r"})))
		want(t, lease.ErrNotSupported, errorOf(other.Acquire(ctx, lease.Request{Target: strings.Repeat("x", 1<<20)})))
		want(t, lease.ErrTTL, errorOf(other.Renew(ctx, local.ID, -1)))
		want(t, lease.ErrInvalidResult, other.Report(ctx, local.ID, lease.Report{}))
		holder.Remove("a")
		want(t, lease.ErrProxyGone, errorOf(other.Renew(ctx, local.ID, 0)))
		holder.Set(theProxy())
		want(t, nil, other.Report(ctx, local.ID, lease.Report{Outcome: lease.RateLimited, RetryAfter: time.Hour}))
		want(t, nil, other.Release(ctx, local.ID))
		want(t, lease.ErrUnknown, errorOf(other.Renew(ctx, local.ID, 0)))
		err := errorOf(other.Acquire(ctx, request))
		if none, ok := errors.AsType[*lease.NoMatch](err); !ok || none.InCooldown != 1 || none.RetryAfter < 50*time.Minute {
			t.Errorf("after the report: %#v", err)
		}
		err = errorOf(other.Acquire(ctx, lease.Request{Exclude: []string{"a"}}))
		if none, ok := errors.AsType[*lease.NoMatch](err); !ok || none.Excluded != 1 {
			t.Errorf("with an exclusion: %#v", err)
		}
	})
}

func TestPaceIsShared(t *testing.T) {
	t.Parallel()
	_, other, _ := pair(t, valkeytest.Start(t, valkeytest.Valkey).Released().URL(valkeytest.LongTerm))
	id, ctx := acquire(t, other, lease.Request{Target: "shop"}).ID, t.Context()
	want(t, nil, other.Report(ctx, id, lease.Report{Outcome: lease.RateLimited, RetryAfter: time.Second, Detected: true}))
	for _, target := range []string{"shop", "news"} {
		if paced, err := other.Admit(ctx, id, target, time.Minute); err != nil || paced != (target == "shop") {
			t.Errorf("%s: %v, %v", target, paced, err)
		}
	}
	if l, err := other.Renew(ctx, id, 0); !l.Paced {
		t.Errorf("renewed %+v, %v", l, err)
	}
}

func TestInferredRetryAfterIsTested(t *testing.T) {
	t.Parallel()
	_, other, _ := pair(t, valkeytest.Start(t, valkeytest.Valkey).Released().URL(valkeytest.LongTerm))
	id := acquire(t, other, lease.Request{Target: "shop"}).ID
	refusal := lease.Report{Outcome: lease.RateLimited, RetryAfter: 10 * time.Minute, Detected: true, Confirmed: true, Cause: lease.CauseUntestedWait}
	want(t, nil, other.Report(t.Context(), id, refusal))
	want(t, nil, other.Release(t.Context(), id))
	acquire(t, other, lease.Request{Target: "shop", Wait: 30 * time.Second})
}

func TestSignsAreThoseOfTheHolder(t *testing.T) {
	t.Parallel()
	url, signs := valkeytest.Start(t, valkeytest.Valkey).Released().URL(valkeytest.LongTerm), lease.Signs{Status: 999, Text: "Sorry"}
	holder, _ := runWith(t, share.Config{Log: valkeylog.Config{URL: url}, Lease: lease.Config{Targets: []lease.Rule{{Name: "*.shop", Blocked: signs}}}})
	poll.Until(t, "a holder", holder.Holds)
	client, _ := run(t, url)
	for _, s := range []lease.SignStore{holder, client} {
		if table, err := s.Signs(t.Context()); table.Of("eu.shop") != signs {
			t.Errorf("got %v, %v", table, err)
		}
	}
}

func TestWaitOutlastsHolder(t *testing.T) {
	t.Parallel()
	engine := valkeytest.Start(t, valkeytest.Valkey)
	holder, other, stopHolder := pair(t, engine.Released().URL(valkeytest.LongTerm))
	held := acquire(t, holder, lease.Request{Transient: true}) // which a shared store ignores
	waited := make(chan error)
	go func() { waited <- errorOf(other.Acquire(t.Context(), lease.Request{ID: "waits", Wait: time.Minute})) }()
	engine.Await("waits", "XRANGE", "{test}:calls", "-", "+")
	stopHolder()
	want(t, nil, errorOf(other.Renew(t.Context(), held.ID, 0)))
	want(t, nil, other.Release(t.Context(), held.ID))
	want(t, nil, <-waited)
}

// Whenever a caller leaves, it keeps neither a lease nor its place in the queue.
func TestCallerLeaves(t *testing.T) {
	t.Parallel()
	holder, other, _ := pair(t, valkeytest.Start(t, valkeytest.Valkey).Released().URL(valkeytest.LongTerm))
	for n := range 40 {
		held := acquire(t, other, lease.Request{Wait: time.Minute})
		if n%2 == 0 {
			want(t, nil, holder.Release(t.Context(), held.ID))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(n)*50*time.Microsecond)
		if g, err := other.Acquire(ctx, lease.Request{Wait: time.Hour}); err == nil {
			held = g.Leases[0]
		} else {
			want(t, context.DeadlineExceeded, err)
		}
		cancel()
		want(t, nil, holder.Release(t.Context(), held.ID))
	}
}

func TestWithoutHolder(t *testing.T) {
	t.Parallel()
	engine := valkeytest.Start(t, valkeytest.Valkey)
	client, _ := run(t, engine.URL("term=200ms"))
	want(t, lease.ErrNotReady, errorOf(client.Acquire(t.Context(), lease.Request{})))
	engine.Kill()
	want(t, lease.ErrNotReady, client.Release(t.Context(), "a"))
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	url := "valkey://unknown@127.0.0.1:" + valkeytest.Start(t, valkeytest.Valkey).Port + "/test"
	for _, c := range []share.Config{{}, {Log: valkeylog.Config{URL: url}, Lease: lease.Config{MaxTTL: -1}}} {
		if _, err := share.New(c); err == nil {
			t.Errorf("New accepts %+v", c)
		}
	}
	s, err := share.New(share.Config{Log: valkeylog.Config{URL: url}})
	want(t, nil, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if s.Run(ctx) == nil {
		t.Error("Run does not report refused credentials")
	}
}

func TestCluster(t *testing.T) {
	t.Parallel()
	primary, replica := valkeytest.StartCluster(t)
	_, other, _ := pair(t, primary.Released().URL(valkeytest.LongTerm))
	held := acquire(t, other, lease.Request{})
	replica.Do("CLUSTER", "FAILOVER", "TAKEOVER")
	primary.Await("role:slave", "INFO", "replication")
	want(t, nil, errorOf(other.Renew(t.Context(), held.ID, 0)))
}

func TestCallsDoNotKeepEngineFull(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		engine := valkeytest.Start(t, program).Released()
		_, other, _ := pair(t, engine.URL(valkeytest.LongTerm))
		for range 200 {
			want(t, nil, other.Release(t.Context(), strings.Repeat("x", 15_000)))
		}
		engine.Limit(-1 << 20)
		acquire(t, other, lease.Request{})
	})
}
