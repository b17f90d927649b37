package traffic

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

var fillTables = flag.Bool("tables", false, "fills all tables of a server")

// Each table of a server is bounded. Their sum must fit the shipped memory limit too, and nothing expires within this test.
func TestAllTablesFull(t *testing.T) {
	if !*fillTables {
		t.Skip("it takes minutes: make slow-tables")
	}
	s := startFilling(t)
	for _, step := range []struct {
		tables string
		calls  int
		call   func(n int)
	}{
		{"paces and backoffs", 4200, s.limitAllProxies},
		{"targets without a limit", 8400, s.serveOnce},
		{"sessions", 2 * 66_000, s.useSession},
		{"counts and findings", 4200, s.countTraffic},
		{"history", 4200, s.refuseOften},
		{"attempts", 40_000, s.attempt},
	} {
		s.each(step.calls, step.call)
		t.Logf("%d MiB after the %s, or %d with mapped files", s.peak.Load()>>20, step.tables, s.peakMemory()>>20)
	}
	if s.peak.Load() > shippedMemory {
		t.Errorf("that is more than the %d MiB of the manifests", shippedMemory>>20)
	}
}

// fillingProxies at 4,096 targets are more pairs than the store keeps paces for.
const fillingProxies = 32

// filling is a server, and a client of its API.
type filling struct {
	web
	client *http.Client
	peak   *atomic.Int64 // of its anonymous memory, because at a limit the kernel drops the pages of mapped files
}

type object = map[string]any

func startFilling(t *testing.T) filling {
	w, network, dir := world.New(t), mocknet.Loopback(t), t.TempDir()
	front := network.Front(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }, nil)
	var list strings.Builder
	for range fillingProxies {
		l := network.Listen(mocknet.AnyPort)
		network.Serve(l, front)
		fmt.Fprintln(&list, l.Addr())
	}
	f := w.StartFleet(world.Build(t), "--state", dir+"/state.db", "--leases", dir+"/leases.db",
		"--proxies", w.Write("proxies.txt", list.String()), "--proxies-probe-url", world.ProbeURL, "--proxies-max-leases", "1000")
	f.AwaitReady(fillingProxies)
	return filling{web{Fleet: f, t: t}, &http.Client{Timeout: poll.Patience, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}, new(atomic.Int64)}
}

func (s filling) each(calls int, call func(n int)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range 32 {
		workers.Go(func() {
			for n := int(next.Add(1)); n <= calls && !s.t.Failed(); n = int(next.Add(1)) {
				call(n)
				if n%100 == 0 {
					s.peak.Store(max(s.peak.Load(), int64(memoryOf(s.t, s.PID(), "RssAnon"))))
				}
			}
		})
	}
	workers.Wait()
}

// post calls the API, and returns the IDs of the leases that it grants.
func (s filling) post(path string, body object) (ids []string) {
	text, err := json.Marshal(body)
	testenv.Check(s.t, err)
	resp, err := s.client.Post("http://"+s.API+path, "application/json", bytes.NewReader(text))
	if err != nil {
		s.t.Error(err)
		return nil
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= http.StatusMultipleChoices {
		s.t.Errorf("%s: %s %s, %v", path, resp.Status, text, err)
	}
	for _, after := range strings.Split(string(text), `"leaseID":"`)[1:] {
		id, _, _ := strings.Cut(after, `"`)
		ids = append(ids, id)
	}
	return ids
}

// end reports on leases, and releases them.
func (s filling) end(ids []string, reports ...object) {
	var events []object
	for _, id := range ids {
		for _, r := range reports {
			events = append(events, object{"Visit": "v", "Notice": object{"Lease": id, "Report": r}})
		}
		events = append(events, object{"Visit": "v", "Notice": object{"Lease": id}})
	}
	s.post("/v1/history", object{"Version": 1, "Events": events})
}

func (s filling) limitAllProxies(n int) {
	ids := s.post("/v1/leases", object{"target": fmt.Sprintf("limited%d.test", n), "count": fillingProxies})
	s.end(ids, object{"Outcome": "ok", "Took": 1e8}, object{"Outcome": "rate_limited", "Detected": true, "Confirmed": true})
}

func (s filling) serveOnce(n int) {
	s.end(s.post("/v1/leases", object{"target": fmt.Sprintf("open%d.test", n)}), object{"Outcome": "ok", "Took": 1e8})
}

// useSession asks twice for every other name, because the store has one table for each kind.
func (s filling) useSession(n int) {
	var ids []string
	for range 1 + n%2 {
		ids = append(ids, s.post("/v1/leases", object{"session": fmt.Sprintf("%036d", n)})...)
	}
	s.end(ids)
}

func (s filling) countTraffic(n int) {
	var entries, observations []object
	for p := range fillingProxies {
		key := object{"target": fmt.Sprintf("counted%d.test", n), "proxy": fmt.Sprintf("default/p%d-%d", n, p)}
		entries = append(entries, object{"target": key["target"], "proxy": key["proxy"], "client": fmt.Sprint("c", n), "requests": 1})
		observations = append(observations, object{"target": key["target"], "proxy": key["proxy"], "result": "rate_limited", "status": 429, "count": 1})
	}
	s.post("/v1/traffic", object{"id": fmt.Sprint(n), "entries": entries, "observations": observations})
}

// refuseOften gives a target as many refusals as its site, four addresses and four callers keep. It leaves the requests open.
func (s filling) refuseOften(n int) {
	var events []object
	for i := range 64 {
		proxy, request := fmt.Sprint("default/proxy-", i%4), fmt.Sprint(n, "-", i)
		events = append(events, object{
			"Visit":  request,
			"Keys":   object{"Target": fmt.Sprintf("refusing%d.test", n), "URL": request, "Details": proxy},
			"Answer": object{"Proxy": proxy, "Lease": fmt.Sprintf("%32s", request), "Evidence": "limited", "Hard": true, "RetryAfter": 60e9},
			"End":    object{"Attempts": []object{{"Proxy": proxy, "Evidence": "limited"}}, "Location": request, "Lease": request},
		})
	}
	s.post("/v1/history", object{"Version": 1, "Events": events})
}

// attempt ends in each of the ways after which the server keeps something, or not at all.
func (s filling) attempt(n int) {
	quota := object{"x-ratelimit-limit": "300", "x-ratelimit-remaining": "299", "x-ratelimit-reset": "300"}
	endings := []object{{"status": 200, "headers": quota}, {"status": 301, "location": "/next"}, {"status": 429}, nil}
	request := object{"url": fmt.Sprintf("https://site%d.test/page", n), "cookies": fmt.Sprint(n)}
	for _, id := range s.post("/v1/leases", object{"request": request, "requestID": fmt.Sprint("r", n), "ttlSeconds": 2, "waitSeconds": 10}) {
		if seen := endings[n%len(endings)]; seen != nil {
			s.post("/v1/leases/"+id+"/finish", seen)
		}
	}
}
