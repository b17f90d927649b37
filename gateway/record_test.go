package gateway_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/traffic"
)

// observer gets all that a gateway tells about its traffic.
type observer struct {
	connections, sessions, bytes, dropped atomic.Int64
	ended, lines, log                     recording.Events
	ledger                                *traffic.Ledger
}

func (o *observer) ConnectionsChanged(by int) { o.connections.Add(int64(by)) }
func (o *observer) SessionsChanged(by int)    { o.sessions.Add(int64(by)) }
func (o *observer) LinesDropped(n int)        { o.dropped.Add(int64(n)) }
func (o *observer) Transferred(s, r int64)    { o.bytes.Add(s + r) }
func (o *observer) Ended(r traffic.Request) {
	o.ended.Add(fmt.Sprint(r.Result, "/", r.Refusal, "/", r.Attempts))
}

func (o *observer) observe(c *gateway.Config) {
	*o = observer{ledger: traffic.NewLedger()}
	c.Recorder, c.AccessLog, c.Logger = o, &o.lines, slog.New(slog.NewTextHandler(&o.log, nil))
	c.Store = struct {
		*recording.Store
		traffic.Sink
	}{c.Store.(*recording.Store), o.ledger}
}

func TestEachRequestIsRecordedOnce(t *testing.T) {
	var o observer
	eachKind(t, func(f *fixture, request string) {
		f.proxy("a", silent).Close()
		f.working("b")
		f.fetch("session=s", request)
		advance(time.Second)
		f.equal("sessions", o.sessions.Load(), 1)
		f.fetch("name=b", strings.Replace(request, "shop", "dead", 1))
		f.fetch("name=none", request)
		f.fetch("wait=never", request)
		f.ask("session=s", report+"banned")
		f.stop()
		dead := map[string]string{connect: "failed/proxy_failed/1", get: "failed//1"}[request]
		f.equal("results", &o.ended, "ok//2, "+dead+", no_proxy/no_match/0, rejected/bad_request/0")
		f.equal("lines", strings.Count(o.lines.String(), "\n"), 4)
		f.equal("connections and sessions", []int64{o.connections.Load(), o.sessions.Load()}, "[0 0]")
		total := o.ledger.Summary().Total
		f.equal("bytes", o.bytes.Load(), total.Sent+total.Received)
		f.equal("counted as a tunnel", total.Tunneled == 1, request == connect)
		total.Sent, total.Received, total.Tunneled = 0, 0, 0
		f.equal("counts", total, traffic.Counts{Requests: 3, Successes: 1, Unserved: 1, Retries: 1, Bans: 1, FailedAtProxy: 1})
		f.equal("attempts of a", o.ledger.Proxy("default/a").Attempts(), 1)
	}, o.observe)
}

func TestBrokenAnswersAreRecorded(t *testing.T) {
	var o observer
	eachKind(t, func(f *fixture, request string) {
		f.proxy("a", func(w http.ResponseWriter, _ *http.Request) {
			c, _, _ := http.NewResponseController(w).Hijack()
			io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n")
			c.Close()
		})
		c := f.open()
		go io.Copy(io.Discard, c)
		io.WriteString(c, head("", request))
		advance(time.Second)
		c.Close()
		advance(time.Second)
		f.equal("result", &o.ended, "broken//1")
	}, o.observe)
}

func TestOpenTunnelsAreCounted(t *testing.T) {
	var o observer
	virtual(t, func(f *fixture) {
		f.proxy("a", f.relayTo(text(strings.Repeat("x", 10_000))))
		c := f.ask("", connect)
		for i := range 3 {
			c.send(head("", "GET /"))
			advance(2 * time.Second)
			got := o.ledger.Proxy("default/a")
			f.equal("pages", got.Successes, i+1)
			f.equal("tens of kB", got.Received/10_000, i+1)
		}
	}, o.observe)
}

func TestAccessLogHasTextAndNoSecrets(t *testing.T) {
	var o observer
	virtual(t, func(f *fixture) {
		const session = "\"}\n\x1b[2J\u009b\u202e"
		f.working("a")
		f.fetch("session="+session, "GET http://me:private@www.shop.test/private?private")
		text := o.lines.String()
		var line map[string]any
		f.equal("error", json.Unmarshal([]byte(text), &line), nil)
		for name, want := range map[string]any{"session": session, "host": "www.shop.test:80", "target": "shop.test", "proxy": "default/a", "status": 200} {
			f.equal(name, line[name], want)
		}
		if strings.Contains(text, "private") || strings.Contains(text, token) || strings.ContainsAny(strings.TrimSpace(text), "\n\x1b\u009b\u202e") {
			f.Errorf("the line is %q", text)
		}
	}, o.observe)
}

func TestStuckAccessLogDelaysNothing(t *testing.T) {
	testenv.Simulation(t)
	var o observer
	var disk *io.PipeReader
	virtual(t, func(f *fixture) {
		defer disk.Close()
		f.working("a")
		c := f.ask("", get)
		advance(0)
		f.equal("time", took(func() {
			for range 8200 {
				c.send(head("", get))
			}
		}), "0s")
		f.stop()
		f.equal("dropped lines", o.dropped.Load(), 8)
		f.equal("warnings", strings.Count(o.log.String(), "WARN"), 1)
	}, o.observe, func(c *gateway.Config) { disk, c.AccessLog = io.Pipe() })
}

// smallDisk takes bytes until it has no room.
type smallDisk struct {
	room atomic.Int64
	text strings.Builder
}

func (d *smallDisk) Write(p []byte) (int, error) {
	n := min(len(p), int(d.room.Load()))
	d.room.Add(-int64(n))
	if d.text.Write(p[:n]); n < len(p) {
		return n, errors.New("no space left on device")
	}
	return n, nil
}

func TestTornLineOfTheAccessLogIsNotJoinedToTheNext(t *testing.T) {
	var o observer
	var disk smallDisk
	virtual(t, func(f *fixture) {
		f.working("a")
		for _, room := range []int64{10, 0, 1, 10, 1000} {
			disk.room.Store(room)
			f.fetch("", get)
			advance(time.Second)
		}
		f.stop()
		lines := strings.Split(disk.text.String(), "\n")
		f.equal("bytes of the torn lines", []int{len(lines[0]), len(lines[1])}, "[10 10]")
		f.equal("the last line is whole", len(lines) == 4 && json.Valid([]byte(lines[2])), true)
		f.equal("dropped lines", o.dropped.Load(), 4)
	}, o.observe, func(c *gateway.Config) { c.AccessLog = &disk })
}

func TestSpans(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	eachKind(t, func(f *fixture, request string) {
		spans.Reset()
		f.proxy("a", status(407))
		site := f.relayTo(status(200))
		f.proxy("b", func(w http.ResponseWriter, r *http.Request) {
			f.equal("trace header", r.Header.Get("Traceparent"), "")
			site(w, r)
		})
		f.fetch("", request)
		f.stop()
		var names []string
		for _, s := range spans.Ended() {
			names = append(names, strings.TrimPrefix(s.Name(), "gateway."))
			f.equal("trace", s.SpanContext().TraceID(), spans.Ended()[0].SpanContext().TraceID())
			f.equal("names the site", strings.Contains(fmt.Sprint(s.Attributes(), s.Status()), "shop"), false)
		}
		f.equal("spans", names, "[lease dial attempt lease dial attempt "+map[string]string{connect: "tunnel]", get: "request]"}[request])
	}, func(c *gateway.Config) { c.TracerProvider = sdk.NewTracerProvider(sdk.WithSpanProcessor(spans)) })
}

// failed returns the number of failed requests by target, as the summary of a run has it.
func (o *observer) failed() map[string]int64 {
	advance(2 * time.Second)
	failed := map[string]int64{}
	for _, row := range o.ledger.Summary().Targets {
		failed[row.Name] = row.Total.Requests - row.Total.Successes
	}
	return failed
}

func TestUploadBeyondTheLimitCountsAsFailed(t *testing.T) {
	var o observer
	inspectVirtually(t, func(f *inspecting) {
		f.proxy("a", silent, oneLease)
		c := f.framedClient(headerTable(16 << 10))
		for i := range uint32(101) {
			c.post(i)
			advance(time.Millisecond)
		}
		c.upload(100, make([]byte, 100_000))
		f.equal("failed", o.failed(), "map[shop.test:1]")
		f.equal("results", &o.ended, "rejected/unavailable/0")
	}, o.observe)
}

func TestStreamGivenUpAtTheConnectionLimitCountsAsFailed(t *testing.T) {
	var o observer
	inspectVirtually(t, func(f *inspecting) {
		f.proxy("a", silent)
		c := f.framedClient()
		for i := range uint32(2) {
			c.post(i)
			advance(time.Second)
		}
		c.WriteRSTStream(3, 0)
		f.equal("failed", o.failed(), "map[shop.test:1]")
	}, o.observe, func(c *gateway.Config) { c.MaxConnections = 1 })
}

func TestLongHeadCountsAsFailed(t *testing.T) {
	var o observer
	long := "X: " + strings.Repeat("x", 68<<10)
	eachKind(t, func(f *fixture, request string) {
		f.equal("status", f.ask("", request, long), 431)
		f.equal("failed", o.failed(), "map[(other):1]")
	}, o.observe)
	inspectVirtually(t, func(f *inspecting) {
		f.equal("status", f.secure().send(head("", "GET /", long)), 431)
		f.equal("failed", o.failed(), "map[shop.test:1]")
	}, o.observe)
}
