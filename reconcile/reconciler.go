package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// A pass over one proxy has three stages:
//
//	observe  gathers the facts: record, inputs, instance, health, leases, time    observe.go, facts.go
//	decide   is a pure function from the facts to one step and the next status    decide*.go
//	act      writes the status, and only then creates or deletes an instance      act.go
//
// To learn what happens to a proxy, start at decide.go and follow the calls downward. To add a reason to a condition, see reason.go.
//
// For example, when the VM of a Ready proxy vanishes:
//
//  1. Within Intervals.DriftPoll a pass gets NotFound from the provider. decideManaged calls decideAbsent, and the step is
//     forget: the proxy becomes Pending with the reason InstanceGone, and is no longer leased. Failed probes may have
//     stopped its leases earlier.
//  2. The next pass finds no ID in the status. decideCreate records the intent, and the step is create: Provisioning.
//  3. Later passes find the instance, and decidePresent keeps it: Probing once it runs, Ready once probes succeed.

// Reconciler makes the instances of providers match the specs, one proxy and one pass at a time. Set its fields before the first
// pass, and do not copy it afterwards. Passes over different proxies may run concurrently.
type Reconciler struct {
	// Fleet is the identity of the installation. Required.
	Fleet string
	// Store holds the records. It may also be a [Warner]. Required.
	Store proxy.Store
	// Providers are the configured providers, by name. Defaults to none.
	Providers map[string]provider.Provider
	// Ownership returns which instances of a provider, by its name, the fleet may delete. It is called concurrently, and must not
	// block. Defaults to the zero value for all providers.
	Ownership func(provider string) provider.Ownership
	// MaxInstances limits the instances of a provider, by its name. Defaults to no limit.
	MaxInstances map[string]int
	// PermitCreate is called before an instance is created, concurrently for different proxies. A refusal is shown in the status,
	// and the call is repeated later. One permission covers all attempts until an instance exists or the proxy drains.
	// Defaults to permitting all.
	PermitCreate func(context.Context, *proxy.Proxy) (refusal string, err error)
	// PermitReplace is called like PermitCreate, before a running instance is taken out of service for a successor. After a refusal
	// the instance serves on. A permission should ensure that PermitCreate permits the successor. Defaults to permitting all.
	PermitReplace func(context.Context, *proxy.Proxy) (refusal string, err error)
	// Hasher hashes inputs. Defaults to NewHasher(Fleet).
	Hasher *Hasher
	// Health returns the verdict on an incarnation. Defaults to none: no proxy becomes Ready, and a rollout continues as soon as
	// each new instance runs.
	Health interface {
		Snapshot(key, incarnation string) (health.Snapshot, bool)
	}
	// Leases reports how many leases of a proxy are open, and whether more can be granted. The caller must stop offering a
	// proxy that is being deleted: its instance stays until then. Defaults to none.
	Leases interface {
		Active(key string) int
		Offered(key string) bool
	}
	// Started is when this process began. An attempt that failed permanently before then is retried at once, because
	// operators restart after a repair. Defaults to never.
	Started time.Time
	// Intervals are the waits between passes and attempts. Each has a default.
	Intervals Intervals
	// Logger gets one line for each event that an operator would act on. Defaults to none.
	Logger *slog.Logger
	// Tracer makes the spans of a pass. Defaults to none.
	Tracer trace.Tracer
	// Recorder counts passes and changes of phase. Defaults to none.
	Recorder Recorder

	defaults     sync.Once
	limiter      rolloutLimiter
	causes       sync.Map // by proxy.Key: the cause that the Warner received last
	observations sync.Map // by proxy.Key: the last observation
	permitted    sync.Map // by proxy.Key: a permission that has not led to an instance yet
}

func (r *Reconciler) setDefaults() {
	r.Intervals = r.Intervals.WithDefaults()
	if r.Hasher == nil {
		r.Hasher = NewHasher(r.Fleet)
	}
	if r.Ownership == nil {
		r.Ownership = func(string) provider.Ownership { return provider.Ownership{} }
	}
	if r.Logger == nil {
		r.Logger = slog.New(slog.DiscardHandler)
	}
	if r.Tracer == nil {
		r.Tracer = noop.Tracer{}
	}
}

// Result says when the next pass is due.
type Result struct {
	// After is the time until the next pass; zero means at the next change.
	After time.Duration
	// Gone reports whether the record does not exist.
	Gone bool
}

// Reconcile reads a proxy and makes one pass over it. After an error the caller ignores the result and retries with exponential
// backoff. [proxy.ErrConflict] means only that the record changed meanwhile.
//
// Every call that changes an instance follows, in the same pass, a write of the status with the version that was read. A pass with
// stale data therefore ends in a conflict and changes nothing.
func (r *Reconciler) Reconcile(ctx context.Context, k proxy.Key) (Result, error) {
	out := r.Pass(ctx, Read(ctx, r.Store, k))
	return out.Result, out.Err
}

// Outcome is how a pass ended.
type Outcome struct {
	Result
	// Err is the error that [Reconciler.Reconcile] would return.
	Err error
	// Record is the record as the pass last read or wrote it; nil if it could not be read.
	Record *proxy.Proxy
	// Span identifies the trace of the pass, for logs.
	Span trace.SpanContext
}

// Pass is [Reconciler.Reconcile] for a caller that has read the proxy already. It does not modify the snapshot.
func (r *Reconciler) Pass(ctx context.Context, s Snapshot) Outcome {
	r.defaults.Do(r.setDefaults)
	began := time.Now()
	out := Outcome{Record: s.Record, Err: s.Err}
	switch {
	case errors.Is(s.Err, proxy.ErrNotFound):
		r.limiter.remove(s.Key)
		r.causes.Delete(s.Key)
		r.observations.Delete(s.Key)
		r.permitted.Delete(s.Key)
		return Outcome{Result: Result{Gone: true}}
	case s.Err != nil:
	case s.Record.Status.Format > proxy.StatusFormat:
		out.Err = fmt.Errorf("%v: its status has format %d, and this release knows up to %d: run the release that wrote it, or a newer one",
			s.Key, s.Record.Status.Format, proxy.StatusFormat)
	default:
		out = r.pass(ctx, s)
	}
	if r.Recorder != nil {
		r.Recorder.Reconciled(s.Provider(), outcomeLabel(ctx, out.Err), time.Since(began))
	}
	return out
}

// pass takes a step and saves the resulting status.
func (r *Reconciler) pass(ctx context.Context, s Snapshot) Outcome {
	ctx, span := r.startSpan(ctx, "Reconcile Proxy", s.Record)
	r.limiter.update(s.Record)
	f, st, writeErr := r.takeStep(ctx, s)
	if f.instance.Incarnation != "" || f.record.Deleting {
		r.permitted.Delete(s.Key)
	}
	if writeErr == nil {
		writeErr = r.save(ctx, f, st)
	}
	out := Outcome{Result: Result{After: st.after}, Err: st.err, Record: f.record, Span: span.SpanContext()}
	if writeErr != nil {
		out.Result, out.Err = Result{}, errors.Join(st.err, writeErr)
	} else {
		r.noteObservation(s.Key, st.status.observed)
		r.reportCondition(ctx, provisioned(s.Record.Status), f, st)
	}
	endSpan(ctx, span, out.Err)
	return out
}

// takeStep observes, decides and acts. If the action yields a new fact, such as the answer to Create, it decides again. It returns
// the last step, and the error of a write to the store.
func (r *Reconciler) takeStep(ctx context.Context, s Snapshot) (f *facts, st step, err error) {
	ctx, span := r.startSpan(ctx, stepSpanName(s.Record), s.Record)
	f = r.observe(ctx, s)
	for newFacts := true; newFacts && err == nil; {
		st = decide(f)
		newFacts, err = r.act(ctx, f, st)
	}
	endSpan(ctx, span, cmp.Or(err, st.err))
	return f, st, err
}
