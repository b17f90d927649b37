package serving

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener in memory.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error { close(p); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

// send opens a connection and writes text. The channel receives the status of the answer, or 0 if there is none.
func (p pipes) send(t *testing.T, text string) <-chan int {
	client, server := net.Pipe()
	context.AfterFunc(t.Context(), func() { client.Close() })
	p <- server
	status := make(chan int, 1)
	go func() {
		_, _ = io.WriteString(client, text)
		answer, err := http.ReadResponse(bufio.NewReader(client), nil)
		if err != nil {
			status <- 0
			return
		}
		answer.Body.Close()
		status <- answer.StatusCode
	}()
	synctest.Wait()
	return status
}

const (
	quickRequest = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
	slowRequest  = "POST /slow HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}"
	slowTime     = 20 * time.Second
)

// serveLimited runs a server with a limit of 8 connections.
func serveLimited(t *testing.T, log io.Writer) pipes {
	t.Cleanup(func() { time.Sleep(time.Second) }) // in virtual time: net/http lingers on a connection whose body is unfinished
	p := make(pipes)
	cfg := Config{Logger: slog.New(slog.NewTextHandler(log, nil))}
	l := newLimiter(p, 8, cfg.Logger)
	s := &Server{cfg: cfg, limiter: l, socket: l}
	go func() {
		_ = s.Run(t.Context(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if r.URL.Path == "/slow" {
				select {
				case <-time.After(slowTime):
				case <-r.Context().Done():
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			}
		}))
	}()
	return p
}

func TestNewConnectionAtTheLimit(t *testing.T) {
	tests := []struct {
		name, others string
		wait         time.Duration
	}{
		{"silent connections", "", minIdle},
		{"unfinished headers", "GET / HTTP/1.1\r\n", minIdle},
		{"unfinished bodies", "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n", briefTimeout},
		{"keep-alive connections", quickRequest, 0},
		{"requests in progress", slowRequest, slowTime},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				p := serveLimited(t, &log)
				start := time.Now()
				oldest := p.send(t, slowRequest)
				for range 7 {
					p.send(t, test.others)
				}
				status := <-p.send(t, quickRequest)
				if took := time.Since(start).Truncate(time.Second); status != http.StatusOK || took != test.wait {
					t.Errorf("status %d after %v, want 200 after %v", status, took, test.wait)
				}
				if warnings := strings.Count(log.String(), "level=WARN"); test.wait > 0 && warnings != 1 {
					t.Errorf("%d warnings, want 1", warnings)
				}
				if status := <-oldest; status != http.StatusOK {
					t.Errorf("a request in progress ended with %d", status)
				}
			})
		})
	}
}

func TestCloseEndsTheWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := make(pipes, 1)
		l := newLimiter(p, 0, slog.New(slog.DiscardHandler))
		status := p.send(t, quickRequest)
		time.AfterFunc(time.Minute, func() { l.Close() })
		if _, err := l.Accept(); err == nil || <-status != 0 {
			t.Error("a connection above the limit was accepted")
		}
	})
}

// Peers of the API and of the metrics together leave files for the fleet itself.
func TestConnectionsLeaveFiles(t *testing.T) {
	for _, c := range []struct{ files, api, metrics int }{
		{1, 1, 1},
		{64, 32, 8},
		{256, 128, 32},
		{1024, 512, 64},
		{1 << 20, 4096, 64},
	} {
		api, metrics := Config{}.connections(c.files), Config{MaxConnections: 64}.connections(c.files)
		if api != c.api || metrics != c.metrics {
			t.Errorf("of %d files %d and %d, want %d and %d", c.files, api, metrics, c.api, c.metrics)
		}
	}
}
