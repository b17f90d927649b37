package cloud

import (
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// A PID that another process has reused must never be taken for an instance.
func TestReusedPIDIsNotKilled(t *testing.T) {
	other := exec.CommandContext(t.Context(), "sleep", "600")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	instance := &process{Process: other.Process, conf: filepath.Join(t.TempDir(), "17.conf")}
	if instance.alive() {
		t.Error("a process with another command line passes for the instance")
	}
	instance.kill()

	// A SIGKILL that was sent first would end the process before this signal does.
	if err := other.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	err := other.Wait()
	if status, ok := other.ProcessState.Sys().(syscall.WaitStatus); !ok || status.Signal() != syscall.SIGTERM {
		t.Errorf("the other process ended with %v, want SIGTERM", err)
	}
}

func TestConfOf(t *testing.T) {
	tests := map[string]string{
		"/usr/bin/tinyproxy\x00-d\x00-c\x00/tmp/17.conf\x00": "/tmp/17.conf",
		"tinyproxy\x00-d\x00-c\x00/tmp/a b/17.conf\x00":      "/tmp/a b/17.conf",
		"tinyproxy\x00-c\x00/tmp/17.conf\x00":                "",
		"tail\x00-f\x00-c\x00/tmp/17.conf\x00":               "",
		"":                                                   "",
		"\x00\x00\x00\x00":                                   "",
	}
	for line, want := range tests {
		if got := confOf([]byte(line)); got != want {
			t.Errorf("of %q it is %q, want %q", line, got, want)
		}
	}
}
