package released

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
)

// fleet is a process that runs with the settings of testdata/run.txt and testdata/environment.txt.
type fleet struct {
	*world
	program
	objects objects
	log     *journal
	process *exec.Cmd
	ended   chan struct{} // closed when the process has ended
	url     string
	client  *http.Client
}

// startFleet starts a fleet, and returns when each of its proxies is in its phase.
func startFleet(t *testing.T) *fleet {
	t.Helper()
	f := &fleet{program: build(t), world: newWorld(t), objects: readObjects(t), log: new(journal), ended: make(chan struct{})}
	f.client = &http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: f.roots}}}
	t.Cleanup(f.client.CloseIdleConnections)
	f.start(t)

	poll.For(t, func() string {
		select {
		case <-f.ended:
			t.Fatal("the program ends instead of serving: a flag of testdata/run.txt, a variable of testdata/environment.txt or a field " +
				"of the documents was released and is refused. Accept it again")
		default:
		}
		if f.url = f.log.find("serving", "url"); f.url == "" {
			return `no line "serving" of the log has a url`
		}
		return ""
	})
	f.variables["SERVER"] = f.url
	f.variables["FLEET"] = fmt.Sprintf("--server %s --token-file %s/token --ca-file %s/cert.pem", f.url, f.dir, f.dir)
	poll.For(t, func() string {
		want := map[string]string{"one": "Ready", "office": "Ready", "single": "Ready", "reserve": "Ready", "sick": "Unhealthy", "lost": "Failed", "keyless": "Pending"}
		if diff := cmp.Diff(want, f.phases(t)); diff != "" {
			return "the proxies are not in the phases that they had in a release (-want +got):\n" + diff
		}
		return ""
	})
	return f
}

func (f *fleet) start(t *testing.T) {
	t.Helper()
	args := []string{"run"}
	for _, row := range rows(t, "run.txt") {
		args = append(args, strings.Fields(f.expand(t, row))...)
	}
	var env []string
	for _, row := range rows(t, "environment.txt") {
		env = append(env, f.expand(t, row))
	}
	f.process = f.command(t.Context(), env, args)
	f.process.Stderr = f.log
	if err := f.process.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(f.ended)
		_ = f.process.Wait()
	}()
	t.Cleanup(func() {
		_ = f.process.Process.Kill()
		<-f.ended
		if t.Failed() {
			t.Logf("the end of the fleet's log:\n%s", f.log.tail())
		}
	})
}

// tryEnd ends the process as a supervisor does.
func (f *fleet) tryEnd(t *testing.T) {
	if err := f.process.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case <-f.ended:
		if code := f.process.ProcessState.ExitCode(); code != 0 {
			t.Errorf("after SIGTERM the exit code is %d, and was 0 in a release: supervisors take another one for a failure", code)
		}
	case <-time.After(patience):
		t.Errorf("SIGTERM does not end the process within %v, as it did in a release", patience)
	}
}

// phases returns those of the proxies, by name.
func (f *fleet) phases(t *testing.T) map[string]string {
	t.Helper()
	var list struct {
		Proxies []struct{ Name, Phase string }
	}
	if _, body := f.ask(t, "GET", "/v1/proxies", ""); json.Unmarshal(body, &list) != nil {
		t.Fatalf("GET /v1/proxies answers %s", body)
	}
	phases := map[string]string{}
	for _, p := range list.Proxies {
		phases[p.Name] = p.Phase
	}
	return phases
}

// ask sends a request to the fleet.
func (f *fleet) ask(t *testing.T, method, path, body string) (status int, answer []byte) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, f.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+apiToken)
	response, err := f.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if answer, err = io.ReadAll(response.Body); err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, answer
}

// lease returns the ID of a new lease.
func (f *fleet) lease(t *testing.T) string {
	t.Helper()
	var lease struct{ LeaseID string }
	status, body := f.ask(t, "POST", "/v1/leases", `{"selector": {"role": "office"}, "waitSeconds": 60}`)
	if json.Unmarshal(body, &lease) != nil || lease.LeaseID == "" {
		t.Fatalf("a lease is not granted: %d %s", status, body)
	}
	return lease.LeaseID
}

// with returns a row with values for its variables; $LEASE is a new lease.
func (f *fleet) with(t *testing.T, row string) string {
	t.Helper()
	if strings.Contains(row, "$LEASE") {
		f.variables["LEASE"] = f.lease(t)
	}
	return f.expand(t, row)
}
