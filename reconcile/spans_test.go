package reconcile

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// traced makes the reconciler record its spans.
func (w *world) traced() *tracetest.SpanRecorder {
	spans := tracetest.NewSpanRecorder()
	w.reconciler.Tracer = sdk.NewTracerProvider(sdk.WithSpanProcessor(spans)).Tracer("")
	return spans
}

// ended returns each span that ended as its path of names, with its attributes and its error.
func ended(spans *tracetest.SpanRecorder) (all []string) {
	paths := map[trace.SpanID]string{}
	for _, s := range spans.Started() {
		paths[s.SpanContext().SpanID()] = strings.TrimPrefix(paths[s.Parent().SpanID()]+" > "+s.Name(), " > ")
	}
	for _, s := range spans.Ended() {
		var says []string
		for _, a := range s.Attributes() {
			says = append(says, string(a.Key)+"="+a.Value.String())
		}
		if status := s.Status(); status.Code != codes.Unset {
			says = append(says, fmt.Sprintf("%v: %s", status.Code, status.Description))
		}
		all = append(all, fmt.Sprint(paths[s.SpanContext().SpanID()], " ", says))
	}
	return all
}

func TestSpans(t *testing.T) {
	tests := []struct {
		name   string
		record *proxy.Proxy
		given  func(*world)
		want   []string
	}{
		{"a look", ready(time.Minute), has(there(provider.Running, "i-1")), []string{
			"Reconcile Proxy > reconcile.managed [proxy=default/one provider=cloud]",
			"Reconcile Proxy [proxy=default/one provider=cloud]",
		}},
		{"a create", declared(), func(*world) {}, []string{
			"Reconcile Proxy > reconcile.managed > status.patch [proxy=default/one provider=cloud]",
			"Reconcile Proxy > reconcile.managed [proxy=default/one provider=cloud]",
			"Reconcile Proxy > status.patch [proxy=default/one provider=cloud]",
			"Reconcile Proxy [proxy=default/one provider=cloud]",
		}},
		{"a replacement, by the provider that has it", ready(time.Minute, otherProvider), has(there(provider.Running, "i-1")), []string{
			"Reconcile Proxy > reconcile.managed > reconcile.replaceInstance > status.patch [proxy=default/one provider=cloud]",
			"Reconcile Proxy > reconcile.managed > reconcile.replaceInstance [proxy=default/one provider=cloud]",
			"Reconcile Proxy > reconcile.managed [proxy=default/one provider=cloud]",
			"Reconcile Proxy [proxy=default/one provider=cloud]",
		}},
		{"a deletion", ready(time.Minute, deleting), has(there(provider.Running, "i-1")), []string{
			"Reconcile Proxy > reconcile.delete > status.patch [proxy=default/one provider=cloud]",
			"Reconcile Proxy > reconcile.delete [proxy=default/one provider=cloud]",
			"Reconcile Proxy [proxy=default/one provider=cloud]",
		}},
		{"an endpoint has no step", outside(time.Minute), func(*world) {}, []string{"Reconcile Proxy [proxy=default/one provider=]"}},
		{"a failure", ready(time.Minute), func(w *world) {
			w.cloud.get = func(context.Context) (provider.Instance, error) {
				return provider.Instance{}, failure("get", provider.ErrTransient)
			}
		}, []string{
			"Reconcile Proxy > reconcile.managed [proxy=default/one provider=cloud outcome=error Error: get: no luck]",
			"Reconcile Proxy > status.patch [proxy=default/one provider=cloud]",
			"Reconcile Proxy [proxy=default/one provider=cloud outcome=error Error: get: no luck]",
		}},
		{"a conflict is no failure", declared(), func(w *world) { w.store.refuse = proxy.ErrConflict }, []string{
			"Reconcile Proxy > reconcile.managed > status.patch [proxy=default/one provider=cloud outcome=conflict]",
			"Reconcile Proxy > reconcile.managed [proxy=default/one provider=cloud outcome=conflict]",
			"Reconcile Proxy [proxy=default/one provider=cloud outcome=conflict]",
		}},
		{"to be given up is no failure", ready(time.Minute), all(has(there(provider.Running, "i-1")), took3s, func(w *world) {
			time.AfterFunc(time.Second, w.cancel)
		}), []string{
			"Reconcile Proxy > reconcile.managed [proxy=default/one provider=cloud outcome=canceled]",
			"Reconcile Proxy [proxy=default/one provider=cloud outcome=canceled]",
		}},
		{"what is gone is no pass", named("another", ready(time.Minute)), func(*world) {}, nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, test.record)
				spans := w.traced()
				test.given(w)
				_, _ = w.reconcile()
				if diff := cmp.Diff(test.want, ended(spans)); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			})
		})
	}
}

// TestSpansCostNothing: a steady pass without traces allocates no more for its spans than a context for each.
func TestSpansCostNothing(t *testing.T) {
	w := newWorld(t, ready(time.Minute))
	p := w.record(t)
	w.reconciler.setDefaults()
	allocs := testing.AllocsPerRun(100, func() {
		ctx, span := w.reconciler.startSpan(w.ctx, "Reconcile Proxy", p)
		endSpan(ctx, span, nil)
	})
	if allocs > 1 {
		t.Errorf("an unrecorded span takes %v allocations", allocs)
	}
}

func TestOutcomeNamesTheTrace(t *testing.T) {
	w := newWorld(t, declared())
	spans := w.traced()
	if out := w.reconciler.Pass(w.ctx, Read(w.ctx, w.store, one)); out.Span.TraceID() != spans.Ended()[0].SpanContext().TraceID() {
		t.Errorf("trace %v", out.Span.TraceID())
	}
}
