package command

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
)

// openTerminal returns both ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (window, tty *os.File) {
	t.Helper()
	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = window.Close() })
	var n uint32 // 0 unlocks the terminal; the second request stores its number
	for _, request := range []uintptr{syscall.TIOCSPTLCK, syscall.TIOCGPTN} {
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, window.Fd(), request, uintptr(unsafe.Pointer(&n))); errno != 0 {
			t.Fatal(errno)
		}
	}
	if tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tty.Close() })
	return window, tty
}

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
			window, tty := openTerminal(t)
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
