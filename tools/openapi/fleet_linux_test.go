package openapi

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	root        = "../.."
	description = root + "/docs/reference/openapi.yaml"
	token       = "a-token-for-the-tests-of-the-description"
	// patience bounds a test that hangs.
	patience = 5 * time.Minute
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a command in a folder, and returns its output.
func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	out, err := cmd.Output()
	check(t, err)
	return string(out)
}

func program(t *testing.T) string {
	if given := os.Getenv("PROGRAM"); given != "" {
		return given
	}
	built := filepath.Join(t.TempDir(), "proxyfleet")
	run(t, root, "go", "build", "-buildvcs=false", "-o", built, "./examples/quickstart")
	return built
}

// startFleet runs testdata/fleet.yaml. It returns the URLs of the API and of a site that the proxies reach, which answers 204.
func startFleet(t *testing.T) (api, site string) {
	if testing.Short() {
		t.Skip("runs the program")
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	t.Cleanup(server.Close)
	// The proxies take the site's port at other loopback addresses, so that the port is known to be free.
	_, port, err := net.SplitHostPort(server.Listener.Addr().String())
	check(t, err)
	documents, err := os.ReadFile("testdata/fleet.yaml")
	check(t, err)
	dir := t.TempDir()
	check(t, os.WriteFile(dir+"/fleet.yaml", []byte(strings.ReplaceAll(string(documents), "PORT", port)), 0o600))
	check(t, os.WriteFile(dir+"/list.txt", []byte("127.0.0.39:"+port+"\n"), 0o600))

	binary := program(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, binary, "run", "-f", "fleet.yaml", "--listen", "127.0.0.1:0", "--log-format", "json",
		"--gateway-listen", "127.0.0.1:0", "--gateway-inspect", "example.test")
	cmd.Dir, cmd.Env = dir, []string{"PROXYFLEET_TOKEN=" + token}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // also if the test binary dies
	log, err := cmd.StderrPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context kills it
	for lines := bufio.NewScanner(log); lines.Scan(); {
		t.Log(lines.Text())
		var line struct{ Msg, URL string }
		if json.Unmarshal(lines.Bytes(), &line) == nil && line.Msg == "serving" {
			go io.Copy(io.Discard, log)
			return line.URL, server.URL
		}
	}
	t.Fatal("the program has ended")
	return "", ""
}
