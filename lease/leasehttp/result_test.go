package leasehttp_test

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/andybalholm/brotli"
	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

var human = leasehttp.Signs{Texts: []string{"are you human"}}

// compress applies formats in order.
func compress(data []byte, formats string) []byte {
	for format := range strings.FieldsSeq(formats) {
		var b bytes.Buffer
		var w io.WriteCloser
		switch format {
		case "gzip":
			w = gzip.NewWriter(&b)
		case "zlib":
			w = zlib.NewWriter(&b)
		case "flate":
			w, _ = flate.NewWriter(&b, flate.DefaultCompression)
		case "br":
			w = brotli.NewWriter(&b)
		case "zstd":
			w, _ = zstd.NewWriter(&b)
		}
		_, _ = w.Write(data)
		_ = w.Close()
		data = b.Bytes()
	}
	return data
}

func TestSignsInEveryEncoding(t *testing.T) {
	filler := strings.Repeat("are you there, human? ", 100)
	for header, formats := range map[string]string{
		"gzip": "gzip", "GZip": "gzip", "x-gzip": "gzip", "deflate": "zlib", "Deflate": "flate", "br": "br", "ZSTD": "zstd",
		"gzip, BR": "gzip br", "identity": "", "GZIP": "",
	} {
		resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Encoding": {header}}}
		for page, want := range map[string]lease.Outcome{filler: lease.OK, filler + "are you human": lease.Banned} {
			if got := human.Classify(resp, compress([]byte(page), formats), nil).Outcome; got != want {
				t.Errorf("%s: got %s, want %s", header, got, want)
			}
		}
	}
}

func TestDecompressionIsBounded(t *testing.T) {
	resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Encoding": {"gzip"}}}
	body := compress(append(make([]byte, 1<<20), "are you human"...), "gzip")
	if got := human.Classify(resp, body, nil).Outcome; got != lease.OK {
		t.Errorf("a text after the first MiB gives %s", got)
	}
}

func TestBanAfterRedirect(t *testing.T) {
	for _, test := range []struct {
		name, path string // each segment of the path is a hop, and names its target
		refused    string // prefix of the addresses that get a block page at the last hop
		cooldowns  []string
		outcome    lease.Outcome
	}{
		{"block page on another domain", "/shop/guard", "127.", []string{"a shop"}, lease.Banned},
		{"several hops", "/links/shop/guard/guard", "127.", []string{"a shop"}, lease.Banned},
		{"block page on the same domain", "/shop/shop", "127.", []string{"a shop"}, lease.Banned},
		{"the destination bans one proxy", "/links/shop", "127.0.61.10:", []string{"a shop"}, lease.OK},
		{"no redirect", "/shop", "127.", []string{"a shop", "b shop"}, lease.Banned},
	} {
		t.Run(test.name, func(t *testing.T) {
			target := newTarget(t, false, func(w http.ResponseWriter, r *http.Request) {
				if _, rest, ok := strings.Cut(r.URL.Path[1:], "/"); ok {
					http.Redirect(w, r, "/"+rest, http.StatusFound)
				} else if strings.HasPrefix(r.RemoteAddr, test.refused) {
					_, _ = io.WriteString(w, "are you human")
				}
			})
			_, endpoints := fleetOf(t, 2)
			store := newStore(t, endpoints)
			_ = store.SetTargets([]lease.Rule{{Name: "*", Policy: lease.FewestActive{}}}) // each hop begins with a
			client := &http.Client{Transport: newTransport(t, leasehttp.Config{
				Store: store, Classify: human.Classify,
				Target: func(r *http.Request) string { return strings.Split(r.URL.Path, "/")[1] },
			})}
			resp, err := client.Get(target.URL + test.path)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if got := leasehttp.VerdictOf(resp).Outcome; got != test.outcome || resp.StatusCode != http.StatusOK {
				t.Errorf("status %d with verdict %q, want 200 with %q", resp.StatusCode, got, test.outcome)
			}
			var cooldowns []string
			for _, name := range []string{"a", "b"} {
				for _, c := range store.View("default/" + name).Cooldowns {
					cooldowns = append(cooldowns, name+" "+c.Target)
				}
			}
			if diff := cmp.Diff(test.cooldowns, cooldowns); diff != "" {
				t.Errorf("cooldowns (-want +got):\n%s", diff)
			}
			if said := store.said(); slices.Contains(said, "a ok") {
				t.Errorf("a redirect was reported as a success: %v", said)
			}
			store.empty(t)
		})
	}
}
