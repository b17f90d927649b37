//go:build unix

package serving

import (
	"math"
	"syscall"
)

// maxOpenFiles is how many files the process may have open, as far as that is bounded and known.
func maxOpenFiles() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32)) // "unlimited" is more than an int holds
}
