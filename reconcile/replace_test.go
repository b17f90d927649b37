package reconcile

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

func TestReplace(t *testing.T) {
	old := there(provider.Running, "i-1")
	busy := failure("delete", provider.ErrTransient)
	out := func(s *proxy.Status) {
		s.Instance.Retiring = "i-1"
		becomes(s, proxy.Replacing, proxy.False, ReasonReplacing, "")
	}
	cannot := func(message string) func(*proxy.Status) {
		return func(s *proxy.Status) {
			is(s, t0, proxy.Provisioned, proxy.True, ReasonCreated, message)
			s.Instance.Attempt = 0 // it has run for an hour
		}
	}
	withLeases := func(n int) func(*world) {
		return func(w *world) { w.reconciler.Leases = leases(n) }
	}
	succeeds := func(p *proxy.Proxy) { p.Status.Instance.Retiring = "i-0" }
	refusesZones := func(w *world) {
		w.cloud.plan = func(r provider.Request) error {
			if r.Placement.Zone != "" {
				return provider.Unsupported("plan", "placement.zone")
			}
			return nil
		}
	}
	runRows(t, []row{
		{
			name:   "an edit: it is closed to new leases first, and nothing else happens",
			record: ready(time.Hour, otherPort),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: out,
			after:  time.Second,
		},
		{
			name:   "a rotated Secret is an edit",
			record: ready(time.Hour),
			given: all(has(old), func(w *world) {
				w.store.inputs = func() (proxy.Inputs, error) { return proxy.Inputs{Password: secret.New("new")}, nil }
			}),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: out,
			after:  time.Second,
		},
		{
			name: "what shapes no instance replaces none",
			record: ready(time.Minute, func(p *proxy.Proxy) {
				p.Spec.MaxLeases, p.Spec.Attributes, p.Spec.HealthCheck.URL = 99, map[string]string{"a": "b"}, "http://x.test/"
			}),
			given: has(old),
			calls: []string{"get cloud/a"},
			after: time.Minute,
		},
		{
			name:   "the mark of the instance counts, whatever the status says",
			record: ready(time.Hour, otherPort, func(p *proxy.Proxy) { p.Status.Instance.Hash = hasher.Hash(p.UID, p.Spec, proxy.Inputs{}) }),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: out,
			after:  time.Second,
		},
		{
			name:   "one that is not healthy yet is closed first as well",
			record: running(time.Hour, otherPort),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: out,
			after:  time.Second,
		},
		{
			name:   "closed, no lease open: the incarnation is deleted, after a write",
			record: retiring(time.Second, otherPort),
			given:  all(has(old), withLeases(0)),
			calls:  []string{"get cloud/a", "status Replacing Replacing", "delete cloud/a i-1"},
			change: left,
			after:  5 * time.Second,
		},
		{
			name:   "deleted, and still there: again, after a write that compares",
			record: retiring(time.Second, otherPort, func(p *proxy.Proxy) { left(&p.Status) }),
			given:  has(old),
			calls:  []string{"get cloud/a", "compare", "delete cloud/a i-1"},
			after:  5 * time.Second,
		},
		{
			name:   "leases are open: waited for, and the condition says until when",
			record: retiring(time.Minute, otherPort),
			given:  all(has(old), withLeases(2)),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: drains("2000-01-01T00:04:00Z"),
			after:  5 * time.Second,
		},
		{
			name:   "none is open, and one could still be granted: waited for as well",
			record: retiring(time.Minute, otherPort),
			given:  all(has(old), func(w *world) { w.reconciler.Leases = offering{} }),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: drains("2000-01-01T00:04:00Z"),
			after:  5 * time.Second,
		},
		{
			name:   "it says so once",
			record: retiring(time.Minute, otherPort, func(p *proxy.Proxy) { drains("2000-01-01T00:04:00Z")(&p.Status) }),
			given:  all(has(old), withLeases(1), earlierPass),
			calls:  []string{"get cloud/a"},
			after:  5 * time.Second,
		},
		{
			name: "the pass before could not ask the provider: waited for as before, and until then",
			record: retiring(time.Minute, otherPort, func(p *proxy.Proxy) {
				is(&p.Status, t0, proxy.Provisioned, proxy.False, ReasonProviderError, "get: no luck")
				p.Status.Phase = proxy.Provisioning
			}),
			given: all(has(old), withLeases(2)),
			calls: []string{"get cloud/a", "status Replacing Replacing"},
			change: func(s *proxy.Status) {
				drains("2000-01-01T00:04:00Z")(s)
				s.Phase = proxy.Replacing
			},
			after: 5 * time.Second,
		},
		{
			name:   "but no longer than Drain",
			record: retiring(5*time.Minute-2*time.Second, otherPort),
			given:  all(has(old), withLeases(2)),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: drains("2000-01-01T00:00:02Z"),
			after:  2 * time.Second,
		},
		{
			name:   "Drain is over",
			record: retiring(5*time.Minute, otherPort),
			given:  all(has(old), withLeases(2)),
			calls:  []string{"get cloud/a", "status Replacing Replacing", "delete cloud/a i-1"},
			change: left,
			after:  5 * time.Second,
		},
		{
			name:   "the delete fails",
			record: retiring(time.Minute, otherPort),
			given:  all(has(old), deleteFails(busy)),
			calls:  []string{"get cloud/a", "status Replacing Replacing", "delete cloud/a i-1", "status Provisioning ProviderError"},
			change: func(s *proxy.Status) {
				left(s)
				becomes(s, proxy.Provisioning, proxy.False, ReasonProviderError, "delete: no luck")
			},
			err: busy,
		},
		{
			name:   "it terminates: no create meanwhile",
			record: retiring(time.Minute, otherPort),
			given:  has(there(provider.Terminating, "i-1")),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: left,
			after:  5 * time.Second,
		},
		{
			name:   "it is gone, and the successor is created",
			record: retiring(time.Minute, otherPort, proven),
			given:  createAnswers(there(provider.Provisioning, "i-2", otherPort), nil),
			calls:  created(),
			change: func(s *proxy.Status) {
				again(1, 5*time.Second, otherPort)(s)
				s.Instance.Incarnation = "i-2" // and i-1 stays retiring
			},
			after: 5 * time.Second,
		},
		{
			name:   "the successor runs: others still wait",
			record: made(time.Minute, succeeds),
			given:  all(has(old), func(w *world) { w.reconciler.Health = verdict{} }),
			calls:  []string{"get cloud/a", "status Probing Created"},
			change: func(s *proxy.Status) {
				s.Instance.Host, s.Instance.Port = "192.0.2.1", 3128
				becomes(s, proxy.Probing, proxy.True, ReasonCreated, "")
			},
			after: time.Minute,
		},
		{
			name:   "the successor is not healthy: others still wait",
			record: running(time.Minute, succeeds),
			given:  all(has(old), judged(health.Snapshot{Verdict: health.Unhealthy})),
			calls:  []string{"get cloud/a", "status Unhealthy Created"},
			change: func(s *proxy.Status) {
				is(s, t0, proxy.Healthy, proxy.False, ReasonProbeFailed, "")
				s.Phase = proxy.Unhealthy
			},
			after: time.Minute,
		},
		{
			name:   "the successor is Ready: the next one may go",
			record: running(time.Minute, succeeds),
			given:  all(has(old), judged(health.Snapshot{Verdict: health.Healthy})),
			calls:  []string{"get cloud/a", "status Ready Created"},
			change: func(s *proxy.Status) {
				is(s, t0, proxy.Healthy, proxy.True, ReasonProbeSucceeded, "")
				s.Phase, s.Instance.Retiring = proxy.Ready, ""
			},
			after: time.Minute,
		},
		{
			name:   "edited back before it was deleted: it serves again, with the verdict it had",
			record: retiring(time.Minute),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Ready Created"},
			change: func(s *proxy.Status) {
				becomes(s, proxy.Ready, proxy.True, ReasonCreated, "")
				s.Instance.Retiring, s.Instance.Attempt = "", 0
			},
			after: time.Minute,
		},
		{
			name:   "edited back without a verdict: it is not out any more, and others need not wait for it",
			record: retiring(time.Minute, func(p *proxy.Proxy) { left(&p.Status) }),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Probing Created"},
			change: func(s *proxy.Status) {
				becomes(s, proxy.Probing, proxy.True, ReasonCreated, "")
				s.Instance.Host, s.Instance.Port = "192.0.2.1", 3128
				s.Instance.Retiring, s.Instance.Attempt = "", 0
			},
			after: time.Minute,
		},
		{
			name:   "the successor is edited before it is Ready: it keeps its turn",
			record: running(time.Minute, succeeds, otherPort),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Replacing Replacing"},
			change: out,
			after:  time.Second,
		},
		{
			name:   "edited to what cannot be fulfilled before it was deleted: it serves again",
			record: retiring(time.Minute, noProvider),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Ready Created"},
			change: func(s *proxy.Status) {
				becomes(s, proxy.Ready, proxy.True, ReasonCreated,
					`…UnknownProvider: …"nowhere"…`)
				s.Instance.Retiring, s.Instance.Attempt = "", 0
			},
			after: time.Minute,
		},
		{
			name:   "one that does not run is deleted at once",
			record: made(time.Hour, otherPort),
			given:  has(there(provider.Provisioning, "i-1")),
			calls:  []string{"get cloud/a", "status Replacing Replacing", "delete cloud/a i-1"},
			change: func(s *proxy.Status) { becomes(s, proxy.Replacing, proxy.False, ReasonReplacing, "") },
			after:  5 * time.Second,
		},
		{
			name:   "so is one that stopped",
			record: ready(time.Hour, otherPort),
			given:  has(there(provider.Stopped, "i-1")),
			calls:  []string{"get cloud/a", "status Replacing Replacing", "delete cloud/a i-1"},
			change: func(s *proxy.Status) {
				left(s)
				becomes(s, proxy.Replacing, proxy.False, ReasonReplacing, "")
			},
			after: 5 * time.Second,
		},
		{
			name:   "another provider: the old one deletes it",
			record: retiring(time.Minute, otherProvider),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Replacing Replacing", "delete cloud/a i-1"},
			change: left,
			after:  5 * time.Second,
		},

		// A typo deletes nothing.
		{
			name:   "an unknown provider",
			record: ready(time.Hour, noProvider),
			given:  has(old),
			calls:  []string{"get cloud/a", "status Ready Created"},
			change: cannot(`…UnknownProvider: …"nowhere"…`),
			after:  time.Minute,
		},
		{
			name:   "a plan that is refused",
			record: ready(time.Hour, otherZone),
			given:  all(has(old), refusesZones),
			calls:  []string{"get cloud/a", "status Ready Created"},
			change: cannot("…UnsupportedField: plan: placement.zone cannot be honoured by this provider; remove it"),
			after:  time.Minute,
		},
		{
			name:   "a plan that is refused, with another port: it listens where it did",
			record: ready(time.Hour, otherZone, otherPort),
			given:  all(has(old), refusesZones),
			calls:  []string{"get cloud/a", "status Ready Created"},
			change: cannot("…UnsupportedField: plan: placement.zone cannot be honoured by this provider; remove it"),
			after:  time.Minute,
		},
		{
			name:   "for one that is on its way",
			record: made(time.Minute, noProvider),
			given:  has(there(provider.Provisioning, "i-1")),
			calls:  []string{"get cloud/a", "status Provisioning Provisioning"},
			change: func(s *proxy.Status) {
				becomes(s, proxy.Provisioning, proxy.False, ReasonProvisioning,
					`…UnknownProvider: …"nowhere"…`)
			},
			after: 5 * time.Second,
		},
		{
			name:   "for one that stopped",
			record: ready(time.Minute, noProvider),
			given:  has(there(provider.Stopped, "i-1")),
			calls:  []string{"get cloud/a", "status Provisioning Stopped"},
			change: func(s *proxy.Status) {
				left(s)
				becomes(s, proxy.Provisioning, proxy.False, ReasonStopped,
					`…UnknownProvider: …"nowhere"…`)
			},
			after: 5 * time.Second,
		},
		{
			name:   "references that are not resolved: what was closed stays, and is not deleted",
			record: retiring(time.Minute, otherPort),
			given:  all(has(old), unresolved),
			calls:  []string{"status Replacing Replacing"},
			change: func(s *proxy.Status) {
				is(s, t0, proxy.Resolved, proxy.False, proxy.CredentialsError, "no Secret of that name")
			},
			err: errUnresolved,
		},
	})
}

// TestADrainOutlastsFailures: errors of the provider neither shorten nor extend the drain of an instance. Meanwhile the condition
// shows the error.
func TestADrainOutlastsFailures(t *testing.T) {
	for class, reason := range map[provider.Class]string{
		provider.ErrTransient: ReasonProviderError, provider.ErrPermanent: ReasonPermanentError, provider.ErrQuotaExceeded: ReasonProviderError,
	} {
		t.Run(string(class), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, ready(time.Hour, otherPort))
				w.reconciler.Leases = leases(1)
				pass := func(get func(*world)) []string {
					get(w)
					_, _ = w.reconcile()
					return w.journal.Take()
				}
				works, fails := has(there(provider.Running, "i-1")), getFails(failure("get", class))
				pass(works)
				for range 29 {
					time.Sleep(5 * time.Second)
					pass(fails)
					if c, _ := w.record(t).Status.Condition(proxy.Provisioned); c.Reason != reason {
						t.Errorf("the condition says %s", c.Reason)
					}
					time.Sleep(5 * time.Second)
					if calls := pass(works); slices.Contains(calls, "delete cloud/a i-1") {
						t.Fatalf("deleted after %v with a lease open", time.Since(t0))
					}
					if c, _ := w.record(t).Status.Condition(proxy.Provisioned); c.Reason != ReasonReplacing {
						t.Errorf("asked again, the condition says %s", c.Reason)
					}
				}
				time.Sleep(5*time.Minute - time.Since(t0))
				if calls := pass(works); !slices.Contains(calls, "delete cloud/a i-1") {
					t.Errorf("the drain is over: %q", calls)
				}
			})
		})
	}
}

// drains applies the status change of a proxy that waits for its open leases.
func drains(until string) func(*proxy.Status) {
	return func(s *proxy.Status) {
		c, _ := s.Condition(proxy.Provisioned)
		is(s, c.LastTransitionTime.Std(), proxy.Provisioned, proxy.False, ReasonReplacing,
			"…"+until+"…")
	}
}
