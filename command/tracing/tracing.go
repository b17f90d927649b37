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
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/contrib/exporters/autoexport"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// The variables that decide whether there are spans at all. The exporters read further ones.
const (
	disabled       = "OTEL_SDK_DISABLED"
	exporter       = "OTEL_TRACES_EXPORTER"
	endpoint       = "OTEL_EXPORTER_OTLP_ENDPOINT"
	tracesEndpoint = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"
)

// Open is the value for [github.com/proxyfleet/fleet/command.Program.Tracing]. Unless the environment names an exporter or an
// endpoint, no SDK runs and spans cost nothing. Call Open once in a process: it redirects the SDK's global handlers to log.
func Open(ctx context.Context, version string, log *slog.Logger) (_ trace.TracerProvider, shutdown func(context.Context) error, _ error) {
	if !wanted(log) {
		return noop.NewTracerProvider(), func(context.Context) error { return nil }, nil
	}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn(invalidVariable, "err", withoutValue(err)) }))
	otel.SetLogger(logr.FromSlogHandler(messageOnly{log.Handler()}))
	if err := os.Setenv(exporter, value(exporter)); err != nil { // autoexport does not normalize it
		return nil, nil, err
	}
	// autoexport also links exporters for logs and metrics (3.6 MB), but it follows the specification of the variables.
	to, err := autoexport.NewSpanExporter(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("%s=%s with the protocol of OTEL_EXPORTER_OTLP_PROTOCOL: %w", exporter, os.Getenv(exporter), err)
	}
	process, err := describe(ctx, version)
	if err != nil {
		return nil, nil, errors.New("OTEL_RESOURCE_ATTRIBUTES must be name=value, and more of them behind commas, with other characters percent-encoded")
	}
	spans := sdk.NewTracerProvider(sdk.WithBatcher(&slowExportLogger{SpanExporter: to, log: log}), sdk.WithResource(process))
	otel.SetErrorHandler(&errorLogger{log: log})
	return spans, spans.Shutdown, nil
}

// wanted reports whether the environment asks for spans. The exporters do not check that: by default they send to localhost.
func wanted(log *slog.Logger) bool {
	switch value(disabled) {
	case "true":
		return false
	case "", "false":
	default:
		log.Warn(disabled + " is neither true nor false, and counts as false")
	}
	if to := value(exporter); to != "" {
		return to != "none"
	}
	return value(endpoint) != "" || value(tracesEndpoint) != ""
}

// value returns the value of a variable, trimmed and in lower case.
func value(variable string) string { return strings.ToLower(strings.TrimSpace(os.Getenv(variable))) }

// describe returns the attributes of this process. The environment overrides them.
func describe(ctx context.Context, version string) (*resource.Resource, error) {
	return resource.New(ctx,
		resource.WithTelemetrySDK(),
		resource.WithAttributes(attribute.String("service.name", "proxyfleet"), attribute.String("service.version", version)),
		resource.WithFromEnv(),
	)
}
