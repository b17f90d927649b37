//go:build unix

package serving

import (
	"math"
	"syscall"
	"testing"
)

func TestShareOfFilesFollowsTheLimitOfTheProcess(t *testing.T) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if got, want := ShareOfFiles(16), int(min(limit.Cur, math.MaxInt32)/16); got != want {
		t.Errorf("a sixteenth of %d files is %d, want %d", limit.Cur, got, want)
	}
}
