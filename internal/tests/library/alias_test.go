package library

import (
	"context"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// These declarations use every released member of the aliased types, which apidiff does not compare. The compiler checks them.

type (
	releasedRecorder interface {
		Reconciled(provider, outcome string, took time.Duration)
		PhaseChanged(provider, from, to string)
		BecameReady(provider string, took time.Duration)
	}
	releasedHasher interface {
		Hash(uid string, spec proxy.Spec, in proxy.Inputs) string
		Matches(mark, uid string, spec proxy.Spec, in proxy.Inputs) bool
		Endpoint(uid string, e proxy.Endpoint, username secret.Text) string
	}
	releasedHealth interface {
		Snapshot(key, incarnation string) (health.Snapshot, bool)
	}
	releasedLeases interface {
		Active(key string) int
		Offered(key string) bool
	}
	releasedReconciler interface {
		Reconcile(ctx context.Context, k proxy.Key) (fleet.Result, error)
	}
)

var (
	_                    = fleet.Result{After: time.Second, Gone: true}
	_ releasedRecorder   = fleet.Recorder(nil)
	_ releasedHasher     = (*fleet.Hasher)(nil)
	_ releasedReconciler = &fleet.Reconciler{
		Fleet: "id", Store: proxy.Store(nil), Providers: map[string]provider.Provider{}, MaxInstances: map[string]int{},
		Hasher: fleet.NewHasher("id"), Health: releasedHealth(nil), Leases: releasedLeases(nil), Started: time.Time{},
		Logger: (*slog.Logger)(nil), Tracer: trace.Tracer(nil), Recorder: releasedRecorder(nil),
		Intervals: fleet.Intervals{
			ProvisioningPoll: time.Second, DeletionPoll: time.Second, DriftPoll: time.Second, Requeue: time.Second,
			Call: time.Second, FirstRetry: time.Second, LastRetry: time.Second, QuotaRetry: time.Second,
			PermanentRetry: time.Second, Stable: time.Second, Drain: time.Second,
		}.WithDefaults(),
	}
)
