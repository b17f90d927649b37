package tracing

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
	sdk "go.opentelemetry.io/otel/sdk/trace"
)

// errorLogInterval is the least time between two logged errors: exports to an unreachable collector fail every few seconds.
const errorLogInterval = time.Minute

// errorLogger logs the errors of the SDK, at most one per errorLogInterval.
type errorLogger struct {
	log *slog.Logger

	mu     sync.Mutex
	last   time.Time
	silent int
}

var _ otel.ErrorHandler = (*errorLogger)(nil)

// Handle logs an error, or counts it.
func (l *errorLogger) Handle(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.last.IsZero() || now.Sub(l.last) >= errorLogInterval {
		l.log.Warn("tracing does not work as it should", "err", err, "silenced", l.silent)
		l.last, l.silent = now, 0
		return
	}
	l.silent++
}

// invalidVariable is the warning about a variable that the SDK cannot parse. The SDK then uses its default.
const invalidVariable = "an OTEL_* variable cannot be read, and counts as not set"

// logVariables makes the SDK warn of variables that it cannot parse, once for each cause and without their values.
func logVariables(log *slog.Logger) {
	var said sync.Map
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		if _, again := said.LoadOrStore(withoutValue(err), true); !again {
			log.Warn(invalidVariable, "err", withoutValue(err))
		}
	}))
	otel.SetLogger(logr.FromSlogHandler(messageOnly{log.Handler()}))
}

// withoutValue cuts an error off before it quotes the variable's value, which may hold a password.
func withoutValue(err error) string {
	what, _, _ := strings.Cut(err.Error(), ":")
	return what
}

// slowExport is how long an export may take without a warning. The exporter retries an unreachable collector for so long that the
// process may end before it reports an error.
const slowExport = 3 * time.Second

// slowExportLogger is an exporter that warns of the first slow export in a row.
type slowExportLogger struct {
	sdk.SpanExporter
	log *slog.Logger

	warned bool // exports come one at a time
}

// ExportSpans exports spans.
func (e *slowExportLogger) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	late := make(chan struct{})
	timer := time.AfterFunc(slowExport, func() {
		defer close(late)
		if !e.warned {
			e.log.Warn("the collector has not taken spans yet: it may be out of reach", "waited", slowExport.String())
		}
	})
	err := e.SpanExporter.ExportSpans(ctx, spans)
	if timer.Stop() {
		e.warned = e.warned && err != nil
		return err
	}
	<-late
	e.warned = true
	return err
}

// messageOnly drops the attributes of log records. The SDK quotes invalid variables there, which may hold passwords.
type messageOnly struct{ slog.Handler }

func (m messageOnly) Handle(ctx context.Context, r slog.Record) error {
	line := slog.NewRecord(r.Time, r.Level, "OpenTelemetry: "+r.Message, r.PC)
	return m.Handler.Handle(ctx, line)
}

func (m messageOnly) WithAttrs([]slog.Attr) slog.Handler { return m }

func (m messageOnly) WithGroup(string) slog.Handler { return m }
