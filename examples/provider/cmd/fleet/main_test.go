package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/examples/provider/cloud"
	"github.com/proxyfleet/fleet/examples/provider/cloud/cloudtest"
)

// asCommand makes the test binary run main, so that a test can start it as a process.
const asCommand = "EXAMPLEFLEET_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		main()
	}
	os.Exit(m.Run())
}

// The program runs the documents of the tutorial with the features of proxyfleet.
func TestProgram(t *testing.T) {
	toy, cloudURL := cloudtest.Start(t, cloud.Config{Boot: time.Millisecond, Stop: time.Millisecond})
	documents, err := os.ReadFile("../../fleet.yaml")
	check(t, err)
	t.Chdir(t.TempDir())
	writeFile(t, "fleet.yaml", bytes.ReplaceAll(documents, []byte("http://127.0.0.1:9080"), []byte(cloudURL)))
	writeFile(t, "token", []byte("sesame"))
	writeCertificate(t)

	s := startServer(t)
	ready, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var held struct{ LeaseID string }
	for strings.Count(s.call(t, "get proxies"), " Ready ") < 2 {
		check(t, ready.Err())
	}
	check(t, json.Unmarshal([]byte(s.call(t, "lease acquire --wait 2m --target example.test -o json")), &held))
	s.call(t, "lease report "+held.LeaseID+" banned")
	if newProcess(t, "lease acquire --target example.test --ca-file cert.pem --token-file token --server "+s.api).Run() == nil {
		t.Error("the ban does not cover both proxies, which have one address")
	}
	check(t, json.Unmarshal([]byte(s.call(t, "lease acquire -o json")), &held))

	t.Run("token and TLS", func(t *testing.T) {
		for _, only := range []string{"--ca-file cert.pem", "--token-file token"} {
			if err := newProcess(t, "get proxies --server "+s.api+" "+only).Run(); err == nil {
				t.Errorf("a client with only %s is served", only)
			}
		}
	})
	t.Run("explain", func(t *testing.T) {
		if out := s.call(t, "explain one"); !strings.Contains(out, "zones/a/instances/") {
			t.Errorf("the explanation does not name the instance:\n%s", out)
		}
	})
	t.Run("metrics", func(t *testing.T) {
		if out := fetch(t, http.MethodGet, s.metrics, ""); !strings.Contains(out, `provider="toy"`) {
			t.Errorf("no series of the provider:\n%s", out)
		}
	})
	t.Run("gc", func(t *testing.T) {
		mark := toy.History()[0].Labels["proxyfleet-hash"] // it names the owner, and an exclusive fleet deletes only its own
		fetch(t, http.MethodPost, cloudURL+"/v1/zones/a/instances",
			`{"name": "orphan", "labels": {"proxyfleet-fleet": "tutorial", "proxyfleet-uid": "lost", "proxyfleet-hash": "`+mark+`"}}`)
		out := s.call(t, "gc")
		for _, i := range toy.History() {
			if deleted := !i.Stopping.IsZero(); deleted != (i.Name == "orphan") {
				t.Errorf("instance %s: deleted is %v\n%s", i.Name, deleted, out)
			}
		}
	})
	t.Run("state file and lease file", func(t *testing.T) {
		s.stop(t)
		next := startServer(t)
		next.call(t, "lease renew "+held.LeaseID)
		next.call(t, "lease acquire --wait 2m")
		next.stop(t)
		if made := toy.History(); len(made) != 3 || made[0].Zone == made[1].Zone {
			t.Errorf("the instances were %+v, want one in each zone and the orphan", made)
		}
	})
}

// Instances of the example cloud outlive the process, so the program refuses documents without a fleetID.
func TestFleetIDIsRequired(t *testing.T) {
	documents, err := os.ReadFile("../../fleet.yaml")
	check(t, err)
	t.Chdir(t.TempDir())
	writeFile(t, "fleet.yaml", bytes.ReplaceAll(documents, []byte("fleetID: tutorial"), nil))
	if out, err := newProcess(t, "validate -f fleet.yaml").CombinedOutput(); err == nil || !bytes.Contains(out, []byte("fleetID")) {
		t.Errorf("got %v: %s", err, out)
	}
}

func newProcess(t *testing.T, args string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	check(t, err)
	cmd := exec.CommandContext(t.Context(), self, strings.Fields(args)...)
	cmd.Env = []string{asCommand + "=1", "GORACE=atexit_sleep_ms=0"}
	return cmd
}

// server is the command run, in a process of its own.
type server struct {
	cmd          *exec.Cmd
	api, metrics string // URLs
}

// startServer returns when the server has logged its addresses.
func startServer(t *testing.T) server {
	t.Helper()
	s := server{cmd: newProcess(t, "run -f fleet.yaml --listen 127.0.0.1:0 --metrics-listen 127.0.0.1:0 --token-file token "+
		"--tls-cert-file cert.pem --tls-key-file key.pem --gc-min-age 1ns --provisioning-poll 100ms")}
	log, err := s.cmd.StderrPipe()
	check(t, err)
	check(t, s.cmd.Start())
	t.Cleanup(func() { _ = s.cmd.Wait() }) // the end of the test's context kills it
	for lines := bufio.NewScanner(log); lines.Scan(); {
		var line struct{ Msg, URL string }
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			t.Log(lines.Text())
		}
		switch line.Msg {
		case "serving metrics":
			s.metrics = line.URL
		case "serving":
			s.api = line.URL
			go func() { _, _ = io.Copy(io.Discard, log) }()
			return s
		}
	}
	t.Fatal("the server ended before it served")
	return s
}

// call runs a client command, and returns its output.
func (s server) call(t *testing.T, args string) string {
	t.Helper()
	cmd := newProcess(t, args+" --token-file token --ca-file cert.pem --server "+s.api)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
	return string(out)
}

func (s server) stop(t *testing.T) {
	t.Helper()
	check(t, s.cmd.Process.Signal(syscall.SIGTERM))
	check(t, s.cmd.Wait())
}

// writeCertificate writes the loopback certificate of package httptest, and its key.
func writeCertificate(t *testing.T) {
	t.Helper()
	donor := httptest.NewTLSServer(http.NotFoundHandler())
	defer donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	check(t, err)
	writeFile(t, "key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	writeFile(t, "cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}))
}

func fetch(t *testing.T, method, url, body string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	check(t, err)
	answer, err := (&http.Client{Timeout: time.Minute}).Do(request)
	check(t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode >= 300 {
		t.Fatalf("%s %s: %s %s, %v", method, url, answer.Status, text, err)
	}
	return string(text)
}

func writeFile(t *testing.T, name string, content []byte) {
	t.Helper()
	check(t, os.WriteFile(name, content, 0o600))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
