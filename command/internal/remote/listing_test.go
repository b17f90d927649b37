package remote

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

// withReady adds Ready proxies of the provider "well" to the Pending one of api. Each has its name as the attribute "name".
func withReady(t *testing.T, keys ...string) discovery.Config {
	t.Helper()
	c := api(t)
	store, leases := c.Proxies.(*proxy.Memory), c.Leases.(*lease.Memory)
	c.OpenLeases = leases.OpenLeases
	for _, key := range keys {
		in, name, _ := strings.Cut(key, "/")
		attributes := map[string]string{"name": name, "country": "no", "asn": "64496"}
		p, err := store.Put(t.Context(), proxy.Key{Namespace: in, Name: name}, proxy.Declaration{Spec: proxy.Spec{Provider: "well", Attributes: attributes}}, "test")
		if err != nil {
			t.Fatal(err)
		}
		p.Status.Phase, p.Status.LatencyMillis = proxy.Ready, 30_000_000
		if _, err := store.UpdateStatus(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		leases.Set(lease.Candidate{Key: key, Healthy: true, MaxLeases: 20_000, Attributes: attributes})
	}
	return c
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestGetAndComplete(t *testing.T) {
	c := withReady(t, "default/p10", "default/p2", "crawl/p1")
	for args, want := range map[string]string{
		"get proxies -o name":                        "default/one default/p2 default/p10",
		"get proxies -o name -A --phase ready":       "crawl/p1 default/p2 default/p10",
		"get proxies -o name --phase Failed,Pending": "default/one",
		"get proxies -o name --provider cloud":       "default/one",
		"get proxies -o name -l name=p2":             "default/p2",
		"get proxies -o json --phase Failed":         `{ "proxies": [], "count": 0 }`,
		"get providers -o name":                      "cloud late plain well",
		"get proxy p2 -o wide": "NAME PHASE PROVIDER ADDRESS LATENCY LEASES INSTANCE ATTRIBUTES EXIT REQUESTS OK BANS LIMITED BYTES REASON " +
			"p2 Ready well - 8h20m0s 0/10 - asn=64496,country=no,name=p2 - - - - - -",
		"__complete explain ":                 "crawl/p1 one p2 p10 :36",
		"__complete get proxy p":              "p2 p10 :36",
		"__complete retry -n crawl ":          "p1 :36",
		"__complete skip-cleanup default/o":   "default/one :36",
		"__complete explain one ":             ":4",
		"__complete gc --allow c":             "cloud :36",
		"__complete get proxies --provider w": "well :36",
		"__complete lease report ":            ":4",
		"__complete lease report ID ":         "ok rate_limited banned failed unreachable :4",
	} {
		if got := calling(t, c, strings.Split(args, " ")...); got.code != 0 || oneLine(got.stdout) != want {
			t.Errorf("%s: %+v, want %q", args, got, want)
		}
	}
}

func TestMistakesNameTheRightWord(t *testing.T) {
	for args, want := range map[string]string{
		"get proxies --wacth":       "--watch",
		"get proxies --token x":     "--token-file",
		"get proxies -server=x":     "--server",
		"get leases --ids":          "--show-ids",
		"get leases -o name":        "--show-ids",
		"get proxies -o yml":        "yaml",
		"get proxies --phase Redy":  "Ready",
		"get proxys":                "proxies",
		"describe one":              "explain",
		"lease report ID":           "RESULT",
		"lease acquire example.com": "--target",
	} {
		if got := calling(t, api(t), strings.Fields(args)...); got.code != cli.ExitUsage || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: %+v, want a usage error with %q", args, got, want)
		}
	}
}

// Another parser reads the same from the YAML as from the JSON.
func TestYAML(t *testing.T) {
	c := withReady(t, "default/p1")
	var got, want any
	text := calling(t, c, "get", "proxies", "-o", "yaml").stdout
	err := errors.Join(yaml.Unmarshal([]byte(text), &got), json.Unmarshal([]byte(calling(t, c, "get", "proxies", "-o", "json").stdout), &want))
	if diff := cmp.Diff(want, got); err != nil || diff != "" || !strings.Contains(text, "latencyMillis: 30000000\n") {
		t.Errorf("%v (-want +got):\n%s\n%s", err, diff, text)
	}
	if got := calling(t, c, "get", "providers", "-o", "yaml"); got.code != 0 { // has control characters
		t.Errorf("%+v", got)
	}
}

func TestGetLeases(t *testing.T) {
	c := withReady(t, "default/p1", "default/p2")
	var id string
	for _, name := range append(slices.Repeat([]string{"p1"}, 10_000), "p2") { // two pages
		g, err := c.Leases.Acquire(t.Context(), lease.Request{Target: "shop", Selector: map[string]string{"name": name}})
		if err != nil {
			t.Fatal(err)
		}
		id = g.Leases[0].ID
	}
	if n := strings.Count(calling(t, c, "get", "leases").stdout, "shop"); n != 10_001 {
		t.Errorf("%d leases are listed, want 10001", n)
	}
	for _, output := range []string{"wide", "json", "yaml"} {
		for flag, want := range map[string]bool{"--show-ids": true, "-A": false} {
			got := calling(t, c, "get", "leases", "-l", "name=p2", "-o", output, flag)
			if strings.Count(got.stdout, "shop") != 1 || strings.Contains(got.stdout, id) != want {
				t.Errorf("-o %s %s: %+v", output, flag, got)
			}
		}
	}
	h, err := discovery.New(c)
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	if h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://rebound.example/v1/leases?ids=true", nil)); w.Code != http.StatusForbidden {
		t.Errorf("without a token, a request for another host gets %d", w.Code)
	}
}

func TestWatchPrintsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, failed := client.Proxy{Name: "a", Phase: "Ready"}, client.Proxy{Name: "b", Phase: "Ready"}, client.Proxy{Name: "b", Phase: "Failed"}
		answers := [][]client.Proxy{{a, b}, {a, b}, nil, nil, {a, failed}, {failed}} // nil is an outage
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var stdout, stderr strings.Builder
		p := listPrinter{stdout: &stdout, stderr: &stderr}
		err := p.watch(ctx, func() (listing, error) {
			next := answers[0]
			if answers = answers[1:]; len(answers) == 0 {
				cancel()
			}
			if next == nil {
				return listing{}, errors.New("outage")
			}
			return new(proxyQuery).listing(nil, next...), nil
		})
		var got []string
		for line := range strings.Lines(stdout.String()) {
			got = append(got, strings.Join(strings.Fields(line)[:2], " "))
		}
		if want := []string{"NAME PHASE", "a Ready", "b Ready", "b Failed", "a -"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
		if strings.Count(stderr.String(), "outage") != 1 {
			t.Errorf("stderr is %q, want the outage once", &stderr)
		}
	})
}

func TestNaturalOrder(t *testing.T) {
	names := []string{"", "10-0-0-9", "10-0-0-10", "p", "p-1", "p02", "p2", "p2a", "p10", "p99999999999999999999999", "pa"}
	for i, a := range names {
		for _, b := range names[i+1:] {
			if compareNatural(a, b) >= 0 || compareNatural(b, a) <= 0 {
				t.Errorf("%q is not before %q", a, b)
			}
		}
	}
}
