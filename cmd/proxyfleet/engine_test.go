package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cluster"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	"github.com/proxyfleet/fleet/lease"
)

func TestKilledWhileItLeasesFromEngine(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		// Each restart waits for a term, and a stall of half a term would be an outage.
		killWhileItLeases(t, number("KILLS", 15)/5+1, "--leases", valkeytest.Start(t, program).Released().URL(valkeytest.LongTerm))
	})
}

// awaitOutage waits until the API, /readyz and the metric all show that the lease log is unavailable.
func (s *server) awaitOutage(leaseID string) {
	s.t.Helper()
	s.awaitSeries("proxyfleet_lease_log_unavailable 1")
	if s.ready() == "" {
		s.t.Error("the server is ready without its engine")
	}
	for _, path := range []string{"/v1/leases", "/v1/leases/" + leaseID + "/renew"} {
		answer, err := http.Post(s.url+path, "application/json", strings.NewReader("{}"))
		if err != nil {
			s.t.Fatal(err)
		}
		if _ = answer.Body.Close(); answer.StatusCode != http.StatusServiceUnavailable || answer.Header.Get("Retry-After") == "" {
			s.t.Errorf("%s: %s, %v", path, answer.Status, answer.Header)
		}
	}
	if _, err := s.client.Acquire(s.t.Context(), lease.Request{}); !errors.Is(err, lease.ErrNotReady) {
		s.t.Errorf("the client reports %v", err)
	}
}

func (s *server) awaitSeries(line string) {
	s.t.Helper()
	poll.For(s.t, func() string {
		answer, err := http.Get(s.log.find("serving metrics", "url"))
		if err != nil {
			return err.Error()
		}
		defer answer.Body.Close()
		if text, _ := io.ReadAll(answer.Body); !strings.Contains(string(text), line+"\n") {
			return "the metrics do not show " + line
		}
		return ""
	})
}

// A server waits for its engine, outlasts an outage, and ends when another one has taken the log.
func TestEngineOutage(t *testing.T) {
	t.Setenv("PROXYFLEET_LEASES_PASSWORD", planted)
	p, engine := newPlace(t), valkeytest.Start(t, valkeytest.Valkey, "user fleet on >"+planted+" ~* +@all")
	p.write("fleet.yaml", p.configuration(), login("a"), declared{name: "p", port: 3128}.String())
	url := "valkey://fleet@127.0.0.1:" + engine.Port + "/test?term=1s"
	engine.Kill()
	s := p.start("--leases", url, "--metrics-listen", "127.0.0.1:0")
	s.awaitOutage("none")
	engine.Restart()
	held := s.grants(lease.Request{})
	engine.Kill()
	s.awaitOutage(held.ID)
	engine.Restart()
	s.awaitSeries("proxyfleet_lease_log_unavailable 0")
	var err error
	poll.Until(t, "an answer to a renewal", func() bool { // a stall of the machine is another outage
		_, err = s.client.Renew(t.Context(), held.ID, 0)
		return !errors.Is(err, lease.ErrNotReady)
	})
	if err != nil {
		t.Errorf("after the outage: %v", err)
	}

	other := newPlace(t)
	other.write("fleet.yaml", other.configuration())
	s.signal(syscall.SIGSTOP)
	ready(other.start("--leases", url))
	s.signal(syscall.SIGCONT)
	if state := s.wait(); state.ExitCode() != 1 {
		t.Errorf("the server that has lost the log ends with %v", state)
	}
}

func TestEngineRefusals(t *testing.T) {
	t.Parallel()
	p, engine := newPlace(t), valkeytest.Start(t, valkeytest.Valkey)
	p.write("fleet.yaml", p.configuration())
	for user, code := range map[string]int{"fleet:" + planted: 2, "unknown": 1} {
		if state := p.launch("--leases", "valkey://"+user+"@127.0.0.1:"+engine.Port+"/test").wait(); state.ExitCode() != code {
			t.Errorf("%s: %v, want exit code %d", user, state, code)
		}
	}
	if w := call(t, "run", "--kubernetes", "--kubeconfig", p.path("none"), "--leases", p.path("leases.db")); w.code != 2 || !strings.Contains(w.stderr, "--leases") {
		t.Errorf("a lease file in a cluster: %+v", w)
	}
}

// Two replicas keep their leases through the faults. The short form has only the hardest one.
func TestReplicasWithEngine(t *testing.T) {
	t.Parallel()
	r := newClusterEnv(t, cluster.Config{})
	r.write("fleet.yaml", fmt.Sprintf("apiVersion: crawl.example.com/v1alpha1\nkind: FleetConfiguration\nhealthCheck: {url: %q}\n", r.target.plain.URL+"/healthz"))
	address := daemon(t, "tinyproxy", "/usr/bin/tinyproxy", []string{"-d", "-c"}, "Listen 127.0.0.1\nPort PORT\n")
	var documents []string
	for n := range valkeytest.Proxies {
		documents = append(documents, external(fmt.Sprint("p", n), "http", address, "", "")+"  maxLeases: 1\n")
	}
	r.apply(documents...)
	faults := valkeytest.Faults()
	if !valkeytest.Long() {
		faults = faults[len(faults)-1:]
	}
	for n, fault := range faults {
		t.Run(fault.Name, func(t *testing.T) {
			place := *r.place
			place.t = t
			env := &clusterEnv{&place, r.cluster}
			fault.Test(t, valkeytest.Valkey, 3*time.Second, func(url string) valkeytest.Holders {
				args := []string{"--leases", url, "--leader-election-id", fmt.Sprint("fault-", n), "--fleet-id", "faults", "--log-level", "info"}
				leader, follower := env.leaderOf(env.replica(args...), env.replica(args...))
				leader.await(valkeytest.Proxies, "Ready")
				return valkeytest.Holders{
					Store:   func() lease.Store { return follower.client },
					Current: func() *os.Process { return leader.cmd.Process },
				}
			})
		})
	}
}
