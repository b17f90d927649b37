package reconcile

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/proxyfleet/fleet/proxy"
)

// startSpan starts a span about p. The empty name starts none.
func (r *Reconciler) startSpan(ctx context.Context, name string, p *proxy.Proxy) (context.Context, trace.Span) {
	if name == "" {
		return ctx, noop.Span{}
	}
	ctx, span := r.Tracer.Start(ctx, name)
	if span.IsRecording() {
		span.SetAttributes(attribute.String("proxy", p.Key.String()), attribute.String("provider", providerName(p)))
	}
	return ctx, span
}

// endSpan ends a span. Conflicts and cancellations are not failures.
func endSpan(ctx context.Context, span trace.Span, err error) {
	if outcome := outcomeLabel(ctx, err); outcome != outcomeOK && span.IsRecording() {
		span.SetAttributes(attribute.String("outcome", outcome))
		if outcome == outcomeError {
			span.SetStatus(codes.Error, err.Error())
		}
	}
	span.End()
}

// stepSpanName names the span around a step that may call a provider.
func stepSpanName(p *proxy.Proxy) string {
	switch {
	case p.Deleting:
		return "reconcile.delete"
	case !p.Finalizer, p.Spec.Mode == proxy.External && p.Status.Instance.ID == "":
		return ""
	}
	return "reconcile.managed"
}

// actSpanName names the span around the first action on an outdated instance.
func actSpanName(f *facts, st step) string {
	if st.replacing && f.permitErr == nil {
		return "reconcile.replaceInstance"
	}
	return ""
}
