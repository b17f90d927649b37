// Package spans makes the spans of the request path. They name no site, and so hold no text of errors.
package spans

import (
	"context"
	"path"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/proxyfleet/fleet/traffic"
)

// Tracer makes the spans of one front.
type Tracer struct {
	tracer trace.Tracer
	prefix string
}

// New returns the tracer for a package of this module, whose name begins that of each span. It is nil if spans would be discarded.
func New(p trace.TracerProvider, pkg string) *Tracer {
	if _, off := p.(noop.TracerProvider); off || p == nil {
		return nil
	}
	return &Tracer{p.Tracer("github.com/proxyfleet/fleet/" + pkg), path.Base(pkg) + "."}
}

// Begin begins the span of a tunnel or request.
func (t *Tracer) Begin(ctx context.Context, kind trace.SpanKind, tunnel bool) (context.Context, trace.Span) {
	name := "request"
	if tunnel {
		name = "tunnel"
	}
	return t.tracer.Start(ctx, t.prefix+name, trace.WithSpanKind(kind))
}

// End ends the span of a tunnel or request.
func End(span trace.Span, r traffic.Request) {
	span.SetAttributes(attribute.String("result", string(r.Result)), attribute.String("proxy", r.Proxy), attribute.Int("attempts", r.Attempts))
	if r.Refusal != "" || r.Result == traffic.Broken {
		span.SetStatus(codes.Error, r.Refusal)
	}
	span.End()
}

// Step begins the span of a step on the request path. The status is that of a response, or 0.
func (t *Tracer) Step(ctx context.Context, name, proxy string) (_ context.Context, end func(failed bool, status int)) {
	ctx, span := t.tracer.Start(ctx, t.prefix+name)
	if proxy != "" {
		span.SetAttributes(attribute.String("proxy", proxy))
	}
	return ctx, func(failed bool, status int) {
		if status != 0 {
			span.SetAttributes(attribute.Int("http.response.status_code", status))
		}
		if failed {
			span.SetStatus(codes.Error, "")
		}
		span.End()
	}
}
