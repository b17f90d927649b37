package local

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

func TestLimitsOfARequestToASilentSite(t *testing.T) {
	silent := func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		return near, nil
	}
	for _, c := range []struct {
		header, status int
		after          time.Duration
	}{{63 << 10, http.StatusGatewayTimeout, 2 * time.Minute}, {68 << 10, http.StatusRequestHeaderFieldsTooLarge, 0}} {
		synctest.Test(t, func(t *testing.T) {
			client, start := serveOne(t, newForwarder(newGate(nil), silent, slog.New(slog.DiscardHandler))), time.Now()
			go func() {
				_, _ = io.WriteString(client, "GET http://shop.test/ HTTP/1.1\r\nHost: x\r\nX: "+strings.Repeat("x", c.header)+"\r\n\r\n")
			}()
			resp, err := http.ReadResponse(bufio.NewReader(client), nil)
			if err != nil {
				t.Fatal(err)
			}
			if resp.StatusCode != c.status || time.Since(start) != c.after {
				t.Errorf("a header of %d bytes: status %d after %v, want %d after %v", c.header, resp.StatusCode, time.Since(start), c.status, c.after)
			}
			_ = resp.Body.Close()
			time.Sleep(time.Second) // the server lingers after a refusal
		})
	}
}
