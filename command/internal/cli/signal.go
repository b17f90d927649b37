package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// exitSignaled is what shells add to the number of a signal that has ended a program.
const exitSignaled = 128

// interruption is the cause of a context that a signal has ended.
type interruption struct{ signal syscall.Signal }

func (interruption) Error() string { return context.Canceled.Error() }
func (interruption) Unwrap() error { return context.Canceled }

// NotifyContext returns a context that the first interrupt or SIGTERM ends. The second one has its default action.
func NotifyContext() context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		s, _ := (<-signals).(syscall.Signal)
		signal.Stop(signals)
		cancel(interruption{s})
	}()
	return ctx
}

// Signaled returns the result of a program that ends by a signal.
func Signaled(s syscall.Signal) *ExitError { return &ExitError{Code: exitSignaled + int(s), Signal: s} }

// Interrupted returns err as an end by the signal that has ended a context of [NotifyContext]. Without such a signal, it returns err.
func Interrupted(ctx context.Context, err error) error {
	cause, ok := errors.AsType[interruption](context.Cause(ctx))
	if !ok {
		return err
	}
	exit := Signaled(cause.signal)
	exit.Err = err
	return exit
}

// Exit ends the process. It does so by the signal, if there is one: after Ctrl-C, a shell goes on with its script unless the
// program has died of it.
func (e *ExitError) Exit() {
	if e.Signal != 0 {
		raise(e.Signal, e.Code)
	}
	os.Exit(e.Code)
}
