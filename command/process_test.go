package command

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/secret"
)

func TestScrapesWithAForeignHost(t *testing.T) {
	token := access{tokens: func() []secret.Text { return nil }}
	for _, test := range []struct {
		host   string
		access access
		want   int
	}{
		{"rebound.test", access{}, http.StatusForbidden},
		{"localhost:9090", access{}, http.StatusOK},
		{"fleet.test:9090", access{}, http.StatusOK},
		{"rebound.test", access{anyHost: true}, http.StatusOK},
		{"rebound.test", token, http.StatusOK},
	} {
		o := newOptions(t)
		o.metricsListen, o.allowedHosts = "127.0.0.1:0", []string{"fleet.test"}
		p, err := openProcess(t.Context(), o, test.access, &manifest.Configuration{}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		got := httptest.NewRecorder()
		p.guardedScrape().ServeHTTP(got, httptest.NewRequest(http.MethodGet, "http://"+test.host+"/metrics", nil))
		if err := p.discard(); err != nil || got.Code != test.want {
			t.Errorf("%+v: %d %.200s, %v", test, got.Code, got.Body, err)
		}
	}
}

// Idle connections that fill the metrics address do not block the kubelet's probes. A kubelet waits five seconds.
func TestProbesAreAnswered(t *testing.T) {
	o := newOptions(t)
	o.metricsListen = "127.0.0.1:0"
	p, err := openProcess(t.Context(), o, access{}, &manifest.Configuration{}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	healthy := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	go func() { ended <- p.serve(ctx, healthy) }()
	t.Cleanup(func() {
		end()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		p.flushSpans()
	})
	for _, test := range []struct{ name, asks string }{
		{"after a request", "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"},
		{"without one", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			for range maxScrapers {
				conn, err := net.Dial("tcp", strings.TrimPrefix(p.metricsServer.URL(), "http://"))
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = conn.Close() })
				if _, err := io.WriteString(conn, test.asks); err != nil {
					t.Fatal(err)
				}
				if test.asks == "" {
					continue
				}
				if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
					t.Fatal(err)
				}
			}
			kubelet := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: poll.Patience}
			elapsed := testenv.Stopwatch(t)
			answer, err := kubelet.Get(p.metricsServer.URL() + "/healthz")
			if err != nil {
				t.Fatal(err)
			}
			answer.Body.Close()
			if took := elapsed(); answer.StatusCode != http.StatusOK || took >= 5*time.Second {
				t.Errorf("a probe is answered with %s after %v", answer.Status, took)
			}
		})
	}
}
