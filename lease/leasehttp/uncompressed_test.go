package leasehttp_test

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/traffic"
)

// The transport asks for gzip unless the caller names a coding, so a site that does not compress is not the caller's fault.
func TestUncompressedTextCountsOnlyIfTheCallerAsksForIt(t *testing.T) {
	site := newTarget(t, true, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "page") })
	_, endpoints := fleetOf(t, 1)
	for accept, want := range map[string]int64{"": 0, "identity": 4} {
		store := counting{newStore(t, endpoints), traffic.NewLedger()}
		var got atomic.Int64
		store.Watch(func(b traffic.Batch) {
			for _, o := range b.Observations {
				got.Add(o.UncompressedBytes)
			}
		})
		transport := newTransport(t, leasehttp.Config{Store: store})
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, site.URL, http.NoBody)
		testenv.Check(t, err)
		if accept != "" {
			r.Header.Set("Accept-Encoding", accept)
		}
		resp, err := transport.RoundTrip(r)
		testenv.Check(t, err)
		_, err = io.Copy(io.Discard, resp.Body)
		testenv.Check(t, errors.Join(err, resp.Body.Close(), transport.Close()))
		if got.Load() != want {
			t.Errorf("with %q: got %d bytes, want %d", accept, got.Load(), want)
		}
	}
}
