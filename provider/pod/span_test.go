package pod_test

import (
	"fmt"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/pod"
)

func TestAPICallIsAChildSpan(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	tracers := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder))
	url, _ := answering(t, 200, nil, `{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":"1"}}`)
	config := fmt.Appendf(nil, `{"namespace": "proxies", "kubeconfig": %q}`, kubeconfig(t, url))
	p, err := pod.New(provider.Environment{Fleet: "f", TracerProvider: tracers}, config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, parent := tracers.Tracer("test").Start(t.Context(), "list")
	defer parent.End()
	if _, err := p.List(ctx); err != nil {
		t.Fatal(err)
	}
	if spans := recorder.Ended(); len(spans) != 1 || !spans[0].Parent().Equal(parent.SpanContext()) {
		t.Errorf("got the spans %v, want one child of the caller's span", spans)
	}
}
