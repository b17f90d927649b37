package gateway_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/traffic"
)

func TestUncompressedTextIsObserved(t *testing.T) {
	const large = 300_000
	for _, c := range []struct {
		accept, kind, coding string
		size, want           int
	}{
		{"", "text/html; charset=utf-8", "", large, large},
		{"", "text/html", "", 100, 100},
		{"identity", "application/json", "", large, large},
		{"Identity, gzip;q=0", "application/rss+xml", "identity", large, large},
		{"deflate, gzip;q=0.5", "text/html", "", large, 0},
		{"*", "text/html", "", large, 0},
		{"", "text/html", "gzip", large, 0},
		{"", "image/png", "", large, 0},
		{"", "image/svg+xml", "", large, 0},
		{"", "application/zip", "", large, 0},
		{"", "text/event-stream", "", large, 0},
	} {
		var o observer
		virtual(t, func(f *fixture) {
			var got atomic.Int64
			o.ledger.Watch(func(b traffic.Batch) {
				for _, seen := range b.Observations {
					got.Add(seen.UncompressedBytes)
				}
			})
			f.proxy("a", f.relayTo(func(w http.ResponseWriter, r *http.Request) {
				f.equal("Accept-Encoding at the site", r.Header.Get("Accept-Encoding"), c.accept)
				w.Header().Set("Content-Type", c.kind)
				if c.coding != "" {
					w.Header().Set("Content-Encoding", c.coding)
				}
				io.WriteString(w, strings.Repeat("x", c.size))
			}))
			var headers []string
			if c.accept != "" {
				headers = []string{"Accept-Encoding: " + c.accept}
			}
			for range 2 {
				f.ask("", get, headers...).Close()
			}
			f.stop()
			if got.Load() != int64(2*c.want) {
				f.Errorf("%+v: two responses count as %d bytes", c, got.Load())
			}
		}, o.observe)
	}
}
