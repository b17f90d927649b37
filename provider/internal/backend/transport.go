package backend

import (
	"net/http"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Transport limits the responses of base to maxBytes, and records a span per request unless tracers is nil. It disables the global
// propagator and meter, which are of no use here.
func Transport(base http.RoundTripper, maxBytes int64, tracers trace.TracerProvider) http.RoundTripper {
	base = bounded{base, maxBytes}
	if tracers == nil {
		return base
	}
	return otelhttp.NewTransport(base, otelhttp.WithTracerProvider(tracers), otelhttp.WithMeterProvider(noop.NewMeterProvider()),
		otelhttp.WithPropagators(propagation.NewCompositeTextMapPropagator()))
}

// NoRedirect is the CheckRedirect of a client whose credentials are for one server.
func NoRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

type bounded struct {
	next     http.RoundTripper
	maxBytes int64
}

func (t bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	answer.Body = http.MaxBytesReader(nil, answer.Body, t.maxBytes)
	return answer, nil
}
