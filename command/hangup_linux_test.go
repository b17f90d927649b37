package command

import (
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestHangup(t *testing.T) {
	const fileVariable = "HANGUP_TEST_FILE" // makes this test the server
	if file := os.Getenv(fileVariable); file != "" {
		os.Args = []string{"proxyfleet", "run", "-f", file, "--listen", "127.0.0.1:0", "--documents-poll", "1h"}
		Main(Program{})
	}
	// With a handler here, the servers do not inherit an ignored SIGHUP from a test that runs under nohup.
	own := make(chan os.Signal, 1)
	signal.Notify(own, syscall.SIGHUP)
	defer signal.Stop(own)

	for _, c := range []struct {
		name, wrapper     string
		terminal, reloads bool
	}{
		{"daemon", "env", false, true},
		{"terminal", "env", true, false},
		{"nohup at a terminal", "nohup", true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var log double.Log
			file := newOptions(t).files[0]
			window, tty := testenv.Terminal(t)
			cmd := exec.CommandContext(t.Context(), c.wrapper, os.Args[0], "-test.run=^TestHangup$")
			cmd.Env = append(os.Environ(), fileVariable+"="+file, "GORACE=atexit_sleep_ms=0")
			cmd.Stdin, cmd.Stderr, cmd.SysProcAttr = tty, &log, &syscall.SysProcAttr{Setsid: true, Setctty: c.terminal}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			awaitLog := func(text string) { poll.Until(t, text, func() bool { return strings.Contains(log.String(), text) }) }
			awaitLog(`"serving"`)
			replaceFile(t, file, fleetDocuments("home", 2))
			if c.terminal {
				_ = window.Close()
			} else {
				_ = cmd.Process.Signal(syscall.SIGHUP)
			}
			if c.reloads {
				awaitLog(`"created":2`)
				_ = cmd.Process.Signal(syscall.SIGTERM)
			}
			awaitLog(`"ending"`)
			if err := cmd.Wait(); err != nil {
				t.Errorf("no clean shutdown: %v\n%s", err, &log)
			}
		})
	}
}
