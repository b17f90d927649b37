package check

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/secret"
)

// vendor is a proxy with one exit and the password "ses@me".
func vendor(t testing.TB) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", r.Header.Get("Proxy-Authorization"))
		if _, password, _ := r.BasicAuth(); password != "ses@me" {
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
		fmt.Fprint(w, "192.0.2.7")
	}))
	t.Cleanup(s.Close)
	return s
}

func invoke(t testing.TB, s *httptest.Server, list string, flags ...string) (code int, stdout string) {
	t.Helper()
	var out, stderr strings.Builder
	cmd := Command()
	cmd.SetIn(strings.NewReader(strings.ReplaceAll(list, "HOST", s.Listener.Addr().String())))
	code = cli.Execute(t.Context(), cmd, append(flags, "--proxies-probe-url", s.URL, "--timeout=1m", "-"), &out, &stderr)
	return code, out.String()
}

func TestCheck(t *testing.T) {
	const list = "HOST:a:ses@me\nHOST:b:ses@wrong\nHOST:c:ses@me\n"
	s := vendor(t)
	code, text := invoke(t, s, list, "-ojson", "--exit-url", s.URL+"/ip")
	var r report
	if err := json.Unmarshal([]byte(text), &r); err != nil || code != 0 || r.Working != 2 || r.Rows[0].Exit != "192.0.2.7" ||
		r.Rows[1].Cause != health.PartyProxyAuth || r.Rows[2].DuplicateOf != r.Rows[0].Name || strings.Contains(text, "ses@") {
		t.Errorf("exit code %d, %v: %s", code, err, text)
	}
	_, working := invoke(t, s, list, "-olist")
	if _, text = invoke(t, s, working); strings.Count(text, " ok ") != 2 || strings.Contains(text, "failed") || strings.Contains(text, "ses") {
		t.Errorf("the working entries, checked again: %s", text)
	}
	if code, _ = invoke(t, s, "HOST:b:wrong"); code != cli.ExitFailure {
		t.Errorf("exit code %d without a working entry", code)
	}
	if code, _ = invoke(t, s, list, "-oxml"); code != cli.ExitUsage {
		t.Errorf("exit code %d for an unknown format", code)
	}
}

// BenchmarkCheck compares the command with the first verdicts of the health engine, over 10,000 entries.
func BenchmarkCheck(b *testing.B) {
	const n = 10_000
	s := vendor(b)
	var list strings.Builder
	for i := range n {
		fmt.Fprintf(&list, "HOST:%d:ses@me\n", i)
	}
	b.Run("command", func(b *testing.B) {
		for b.Loop() {
			if _, text := invoke(b, s, list.String()); strings.Count(text, " ok ") != n {
				b.Fatal("entries failed")
			}
		}
	})
	b.Run("engine", func(b *testing.B) {
		for b.Loop() {
			engine, err := health.New(health.Config{Prober: health.HTTPProber{}})
			for i := 0; i < n && err == nil; i++ {
				err = engine.Set(health.Target{
					Key: fmt.Sprint(i), Scheme: "http", Host: "127.0.0.1", Port: s.Listener.Addr().(*net.TCPAddr).Port, Password: secret.New("ses@me"),
					URL: s.URL, ExpectedStatus: []int{200}, Interval: time.Hour, Timeout: time.Minute, SuccessThreshold: 1, FailureThreshold: 1,
				})
			}
			if err != nil {
				b.Fatal(err)
			}
			go func() { _ = engine.Run(b.Context()) }()
			for range n {
				<-engine.Events()
			}
		}
	})
}
