package released

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

const (
	// root is the folder of this module, seen from this package.
	root = "../../.."
	// patience bounds each wait. It is long enough for a loaded machine.
	patience = poll.Patience
)

// program is the path of the current binary.
type program string

// build builds the program with the flags of this test, so that the packages that go test has compiled are used again.
func build(t *testing.T) program {
	t.Helper()
	testenv.Long(t)
	watchSource(t)
	path, err := filepath.Abs(filepath.Join(t.TempDir(), "proxyfleet"))
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"build", "-buildvcs=false", "-o", path}
	for _, flag := range []string{"-race", "-trimpath"} {
		if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: flag, Value: "true"}) {
			args = append(args, flag)
		}
	}
	cmd := exec.CommandContext(t.Context(), "go", append(args, "./cmd/proxyfleet")...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return program(path)
}

// watchSource reads the folders of the program's own packages, which these tests do not import: go test then does not answer from its
// cache after a change there.
func watchSource(t *testing.T) {
	t.Helper()
	for _, dir := range []string{"cmd/proxyfleet", "command", "service"} {
		if err := filepath.WalkDir(filepath.Join(root, dir), func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
			t.Fatal(err)
		}
	}
}

// result is how a call of the program ended.
type result struct {
	stdout, stderr string
	code           int
}

// call runs the program to its end.
func (p program) call(t *testing.T, env, args []string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := p.command(ctx, env, args)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if _, failed := errors.AsType[*exec.ExitError](err); err != nil && !failed {
		t.Fatal(err)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// command returns the program, ready to be started. Of the variables that it reads, it has only those given.
func (p program) command(ctx context.Context, env, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, string(p), args...)
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "PROXYFLEET_") && !strings.HasPrefix(variable, "OTEL_") {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	cmd.Env = append(cmd.Env, "GORACE=atexit_sleep_ms=0") // else each call of a binary with the race detector takes a second
	cmd.Env = append(cmd.Env, env...)
	return cmd
}
