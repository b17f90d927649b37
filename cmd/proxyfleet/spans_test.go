package main

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// span is a span that the collector received.
type span struct {
	name              string
	trace, id, parent string
	attributes        map[string]string
}

// spans is a collector for OTLP over HTTP.
type spans struct {
	mu  sync.Mutex
	all []span
	raw bytes.Buffer
}

// collectSpans has all programs that the test starts send their spans to a collector.
func collectSpans(t *testing.T) *spans {
	t.Helper()
	c := new(spans)
	server := httptest.NewServer(c)
	t.Cleanup(server.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "100") // ms from one export to the next
	return c
}

func (c *spans) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var sent collector.ExportTraceServiceRequest
	if err == nil {
		err = proto.Unmarshal(body, &sent)
	}
	if err != nil || r.URL.Path != "/v1/traces" {
		http.Error(w, fmt.Sprint(r.URL.Path, err), http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.raw.Write(body)
	for _, of := range sent.ResourceSpans {
		for _, scope := range of.ScopeSpans {
			for _, s := range scope.Spans {
				got := span{s.Name, hex.EncodeToString(s.TraceId), hex.EncodeToString(s.SpanId), hex.EncodeToString(s.ParentSpanId), map[string]string{}}
				for _, a := range s.Attributes {
					got.attributes[a.Key] = a.Value.GetStringValue()
				}
				c.all = append(c.all, got)
			}
		}
	}
}

// received returns the spans so far.
func (c *spans) received() []span {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.all)
}

// chain returns the names of a span and of its received ancestors.
func (c *spans) chain(s span) string {
	names := s.name
	for up := true; up; {
		up = false
		for _, above := range c.received() {
			if above.trace == s.trace && above.id == s.parent {
				s, up = above, true
				names = above.name + " > " + names
				break
			}
		}
	}
	return names
}

// await waits for a span with this chain, and returns it.
func (c *spans) await(t *testing.T, chain string) (found span) {
	t.Helper()
	poll.For(t, func() string {
		var names []string
		for _, s := range c.received() {
			name := c.chain(s)
			if name == chain {
				found = s
				return ""
			}
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		return fmt.Sprintf("no span is %q; there are:\n%s", chain, strings.Join(names, "\n"))
	})
	return found
}

// Each unit of work is exported as a trace, and a request is a child of its caller's span.
func TestSpans(t *testing.T) {
	c := collectSpans(t)
	p := newPlace(t)
	p.write("fleet.yaml", p.configuration(), login("a"), declared{name: "one"}.String())
	s := p.start("--trace-health-probes", "--gc-interval", "1s", "--provider-check-interval", "10s")
	s.await(1, "Ready")

	made := c.await(t, "Reconcile Proxy > reconcile.managed > provider.create")
	if made.attributes["provider.name"] != "here" || made.attributes["provider.instance.id"] == "" {
		t.Errorf("the span of the create says %v", made.attributes)
	}
	c.await(t, "Reconcile Proxy > status.patch")
	c.await(t, "gc.sweep > provider.list")
	c.await(t, "providerhealth.check")
	c.await(t, "health.probe")

	const trace, parent = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"/v1/proxies", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Traceparent", "00-"+trace+"-"+parent+"-01")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	poll.For(t, func() string {
		for _, s := range c.received() {
			if s.name == "GET /v1/proxies" && s.trace == trace && s.parent == parent {
				return ""
			}
		}
		return "the request is not below the span of its caller"
	})
	poll.For(t, func() string { // the log arrives through a pipe
		if !strings.Contains(s.log.String(), `"traceID":"`+trace+`"`) {
			return "the line of the request does not say to which trace it belongs"
		}
		return ""
	})

	for _, name := range []string{"Traceparent", "Tracestate", "Baggage"} {
		if value, ok := p.target.header(name); ok {
			t.Errorf("the target of the probes was sent %s: %s", name, value)
		}
	}
	if p.target.probed(s.list()["one"].Host) == 0 {
		t.Error("the target was not probed")
	}
}

// Probes make no spans by default, and the spans of the last passes are exported during the shutdown.
func TestSpansOfAnEnd(t *testing.T) {
	c := collectSpans(t)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "3600000")
	p := newPlace(t)
	p.write("fleet.yaml", p.configuration(), login("a"), declared{name: "one"}.String())
	s := p.start()
	s.await(1, "Ready")
	s.signal(syscall.SIGTERM)
	if state := s.wait(); state.ExitCode() != 0 {
		t.Fatalf("the fleet ended with %v", state)
	}
	c.await(t, "Reconcile Proxy > reconcile.managed > provider.create")
	for _, s := range c.received() {
		if s.name == "health.probe" {
			t.Error("a probe has a span")
		}
	}
}

// A server starts with an exporter that it does not have, and uses the others.
func TestUnknownExporter(t *testing.T) {
	c := collectSpans(t)
	t.Setenv("OTEL_TRACES_EXPORTER", "zipkin,otlp")
	p := newPlace(t)
	p.write("fleet.yaml", p.configuration(), login("a"), declared{name: "one"}.String())
	p.start()
	c.await(t, "Reconcile Proxy > reconcile.managed > provider.create")
}

// A command gets its OTEL_* variables as they are and keeps its output to itself, while the run exports to the collector.
func TestVariablesOfACommand(t *testing.T) {
	sh := testenv.Installed(t, "sh", "dash")
	proxy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer proxy.Close()
	for value, exported := range map[string]bool{"unset": true, "console": false, "OTLP, console": true, "zipkin": true} {
		t.Run(value, func(t *testing.T) {
			c, p := collectSpans(t), newPlace(t)
			if value != "unset" {
				t.Setenv("OTEL_TRACES_EXPORTER", value)
			}
			p.write("list.txt", proxy.URL)
			r := call(t, "run", "--proxies", p.path("list.txt"), "--proxies-probe-url", "http://probe.test/", "--leases", p.path("leases.db"),
				"--", sh, "-c", `printf %s "${OTEL_TRACES_EXPORTER-unset}"`)
			if r.code != 0 || r.stdout != value || (len(c.received()) > 0) != exported {
				t.Errorf("the collector has %d spans, and the run has ended as %+.300v", len(c.received()), r)
			}
		})
	}
}
