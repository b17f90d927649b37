package testenv

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// outerNetwork is the variable that names the network namespace of the process that has called Isolate.
const outerNetwork = "TESTENV_OUTER_NETWORK"

// Isolated reports whether this process is one that [Isolate] has started.
func Isolated() bool {
	outer := os.Getenv(outerNetwork)
	own, err := os.Readlink("/proc/self/ns/net")
	return outer != "" && err == nil && own != outer
}

// Isolate runs a test again, in a process with further variables and a network that has only loopback. hosts is the /etc/hosts of
// that process, besides localhost. Each line begins with an address, which is added to loopback: it may be public, and leads nowhere else.
func Isolate(t *testing.T, hosts string, env ...string) {
	t.Helper()
	Installed(t, "ip", "iproute2")
	if os.Geteuid() != 0 {
		Unavailable(t, errors.New("a network namespace takes root"))
	}
	outer, err := os.Readlink("/proc/self/ns/net")
	Check(t, err)
	file := filepath.Join(t.TempDir(), "hosts")
	Check(t, os.WriteFile(file, []byte("127.0.0.1 localhost\n"+hosts), 0o644)) //nolint:gosec // the test may change its user
	script := []string{"set -e", `mount --bind "$0" /etc/hosts`, "ip link set lo up"}
	for line := range strings.Lines(hosts) {
		script = append(script, "ip address add "+strings.Fields(line)[0]+" dev lo")
	}
	script = append(script, `exec "$@"`)
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), "sh", "-c", strings.Join(script, "; "), file,
		os.Args[0], "-test.v", "-test.timeout="+innerTimeout(t).String(), "-test.run="+pattern)
	cmd.Env = append(append(os.Environ(), outerNetwork+"="+outer, "GORACE=atexit_sleep_ms=0"), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	if errors.Is(err, syscall.EPERM) {
		Unavailable(t, fmt.Errorf("this process may not make a network namespace: %w", err))
	}
	Check(t, err)
	if strings.Contains(string(output), "--- PASS: "+t.Name()+" ") {
		return
	}
	// The process inherits CI, so it has skipped the test only where this one would.
	skipped := regexp.MustCompile(`(?s).*\.go:\d+: ([^\n]*).*--- SKIP: ` + regexp.QuoteMeta(t.Name()) + " ").FindSubmatch(output)
	if skipped == nil {
		t.Fatal("the isolated test has not run")
	}
	t.Skipf("%s", skipped[1])
}

// innerTimeout returns the time that an isolated test may take, or 0 for any. It ends before the outer test, which can then print its stacks.
func innerTimeout(t *testing.T) time.Duration {
	deadline, ok := t.Deadline()
	if !ok {
		return 0
	}
	return time.Until(deadline) * 9 / 10
}
