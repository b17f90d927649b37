package gateway

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/proxyfleet/fleet/traffic"
)

// tracer makes the spans of the gateway. They name no site, and so hold no text of errors.
type tracer struct{ trace.Tracer }

// newTracer returns nil if spans would be discarded.
func newTracer(p trace.TracerProvider) *tracer {
	if _, off := p.(noop.TracerProvider); off || p == nil {
		return nil
	}
	return &tracer{p.Tracer("github.com/proxyfleet/fleet/gateway")}
}

func (t *tracer) begin(ctx context.Context, tunnel bool) (context.Context, trace.Span) {
	name := "gateway.request"
	if tunnel {
		name = "gateway.tunnel"
	}
	return t.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer))
}

func endSpan(span trace.Span, r traffic.Request) {
	span.SetAttributes(attribute.String("result", string(r.Result)), attribute.String("proxy", r.Proxy), attribute.Int("attempts", r.Attempts))
	if r.Refusal != "" || r.Result == traffic.Broken {
		span.SetStatus(codes.Error, r.Refusal)
	}
	span.End()
}

// step begins the span of a step on the request path.
func (t *tracer) step(ctx context.Context, name, proxy string) (_ context.Context, end func(failed bool)) {
	ctx, span := t.Start(ctx, "gateway."+name)
	if proxy != "" {
		span.SetAttributes(attribute.String("proxy", proxy))
	}
	return ctx, func(failed bool) {
		if failed {
			span.SetStatus(codes.Error, "")
		}
		span.End()
	}
}
