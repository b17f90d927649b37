//go:build unix

package child

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// childrenOf returns the IDs of the children of a process, as far as the system lists them.
func childrenOf(pid int) (children []int) {
	var list []byte
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		list = append(list, text...)
	}
	if len(files) == 0 {
		ctx, cancel := context.WithTimeout(context.Background(), shellPatience)
		defer cancel()
		list, _ = exec.CommandContext(ctx, "pgrep", "-P", strconv.Itoa(pid)).Output()
	}
	for word := range strings.FieldsSeq(string(list)) {
		if child, err := strconv.Atoi(word); err == nil {
			children = append(children, child)
		}
	}
	return children
}

// runs reports whether a process has not ended. One that waits to be reaped still takes signals.
func runs(p *os.Process) bool {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	state := stat[bytes.LastIndexByte(stat, ')')+1:]
	return p.Signal(unix.Signal(0)) == nil && !bytes.HasPrefix(state, []byte(" Z"))
}

// reapOrphans removes the children of this process that have ended. Package os/exec needs the results of those in own.
func reapOrphans(own ...int) {
	for _, pid := range childrenOf(os.Getpid()) {
		if !slices.Contains(own, pid) {
			_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
		}
	}
}
