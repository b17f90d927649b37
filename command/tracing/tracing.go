// Package tracing exports the spans of a program as the OTEL_* variables configure it. It is a package of its own so that only
// the programs that name it link the OpenTelemetry SDK, its exporters and gRPC.
//
// # Spans
//
//   - gateway.tunnel and gateway.request: one tunnel or request, with gateway.lease, gateway.attempt and gateway.dial below it. An
//     attempt has the site's http.response.status_code.
//   - leasehttp.request: one request of a Go crawler, with the same children, named leasehttp.*.
//   - "GET /v1/proxies" and the other routes: one API request. It joins the trace of a caller that sends traceparent.
//   - "Reconcile Proxy": one pass over a proxy, with reconcile.*, status.patch and provider.* below it.
//   - gc.sweep and providerhealth.check: one run of garbage collection, and one round of provider checks.
//   - health.probe: one probe. Only with --trace-health-probes, because probes are so frequent.
package tracing

import (
	"context"
	"log/slog"
	"os"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// The variables that choose the exporters. The exporters read further ones.
const (
	disabled       = "OTEL_SDK_DISABLED"
	exporter       = "OTEL_TRACES_EXPORTER"
	endpoint       = "OTEL_EXPORTER_OTLP_ENDPOINT"
	tracesEndpoint = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"
	protocol       = "OTEL_EXPORTER_OTLP_PROTOCOL"
	tracesProtocol = "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"
)

// Open is the value for [github.com/proxyfleet/fleet/command.Program.Tracing]. Unless the environment names an exporter or an
// endpoint, no SDK runs and spans cost nothing. Call Open once in a process: it redirects the SDK's global handlers to log.
//
// The variables may be meant for the command of a run. So Open changes none, warns of a value that it cannot use instead of
// failing, and leaves the exporter console to such a command.
func Open(ctx context.Context, version string, log *slog.Logger) (_ trace.TracerProvider, shutdown func(context.Context) error, _ error) {
	var exporters []sdk.SpanExporter
	if enabled(log) {
		exporters = openExporters(ctx, exporterNames(log), log)
	}
	if len(exporters) == 0 {
		return noop.NewTracerProvider(), func(context.Context) error { return nil }, nil
	}
	options, batch := []sdk.TracerProviderOption{sdk.WithResource(describe(ctx, version))}, batchOptions(log)
	for _, to := range exporters {
		options = append(options, sdk.WithBatcher(&slowExportLogger{SpanExporter: to, log: log}, batch...))
	}
	spans := sdk.NewTracerProvider(options...)
	otel.SetErrorHandler(&errorLogger{log: log})
	return spans, spans.Shutdown, nil
}

// enabled reports whether the environment allows spans.
func enabled(log *slog.Logger) bool {
	switch value(disabled) {
	case "true":
		return false
	case "", "false":
	default:
		log.Warn(disabled + " is neither true nor false, and counts as false")
	}
	return true
}

// value returns the value of a variable, trimmed and in lower case.
func value(variable string) string { return strings.ToLower(strings.TrimSpace(os.Getenv(variable))) }

// describe returns the attributes of this process. The environment overrides them.
func describe(ctx context.Context, version string) *resource.Resource {
	// After an error it has the readable attributes. The SDK reads the variable again, and warns then.
	process, _ := resource.New(ctx,
		resource.WithTelemetrySDK(),
		resource.WithAttributes(attribute.String("service.name", "proxyfleet"), attribute.String("service.version", version)),
		resource.WithFromEnv(),
	)
	return process
}
