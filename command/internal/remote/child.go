package remote

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

// The exit codes that shells use.
const (
	exitNotExecutable = 126
	exitNotFound      = 127
	exitSignaled      = 128 // plus the number of the signal
)

// runChild runs a process to its end and passes signals on to it. It starts nothing if ctx has ended.
func runChild(ctx context.Context, child *exec.Cmd) error {
	signals := make(chan os.Signal, len(forwardedSignals()))
	for _, s := range forwardedSignals() {
		if !signal.Ignored(s) { // under nohup, the child must ignore SIGHUP too
			signal.Notify(signals, s)
		}
	}
	defer signal.Stop(signals)
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := child.Start(); err != nil {
		return startError(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }()
	for {
		select {
		case s := <-signals:
			if !fromTerminal(s) { // many crawlers take a second Ctrl-C as an order to quit without saving
				_ = child.Process.Signal(s) // it may have just ended
			}
		case err := <-ended:
			return exitError(err)
		}
	}
}

func startError(err error) error {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return &cli.ExitError{Code: exitNotFound, Err: err}
	}
	return &cli.ExitError{Code: exitNotExecutable, Err: err}
}

// exitError turns the result of a child into the exit code of this process.
func exitError(err error) error {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return err
	}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return &cli.ExitError{Code: exitSignaled + int(status.Signal())}
	}
	return &cli.ExitError{Code: exit.ExitCode()}
}
