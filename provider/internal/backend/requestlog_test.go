package backend

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/trace"
)

func TestRequestLog(t *testing.T) {
	const refusal = "HTTP/1.1 403 s3cret\r\nSet-Cookie: s3cret\r\n\r\n"
	for name, test := range map[string]struct{ response, want string }{
		"a code":             {refusal + "Denied", "code=Denied traceID=01"},
		"text for a code":    {refusal + "wrong key s3cret", "status=403"},
		"no response":        {"", "err=EOF"},
		"a cut body":         {"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{s3cret", `err="unexpected EOF"`},
		"no HTTP":            {"s3cret\r\n", "status=0"},
		"a malformed header": {"HTTP/1.1 200 OK\r\n Set-Cookie: s3cret\r\n\r\n", "status=0"},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				conn, _, _ := http.NewResponseController(w).Hijack()
				_, _ = io.WriteString(conn, test.response)
				_ = conn.Close()
			}))
			defer server.Close()
			var log strings.Builder
			client := http.Client{Transport: RequestLog{
				Next:      server.Client().Transport,
				Logger:    slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
				ErrorCode: func(body []byte) string { return string(body) },
			}}

			span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}})
			ctx := trace.ContextWithSpanContext(t.Context(), span)
			r, _ := http.NewRequestWithContext(ctx, http.MethodPost, server.URL+"/vms?token=s3cret", strings.NewReader("s3cret"))
			r.Header.Set("Authorization", "s3cret")
			if response, err := client.Do(r); err == nil {
				_, _ = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
			}

			for text, want := range map[string]int{"\n": 1, "method=POST": 1, "path=/vms ": 1, test.want: 1, "s3cret": 0} {
				if got := strings.Count(log.String(), text); got != want {
					t.Errorf("got %q %d times, want %d: %s", text, got, want, &log)
				}
			}
		})
	}
}
