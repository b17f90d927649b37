package command

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// handleHangups handles SIGHUP until stop is called. With a controlling terminal, the signal means that the window was closed,
// and it ends the returned context. Without one, or under nohup, it is a request to reload.
func handleHangups(ctx context.Context, log *slog.Logger) (_ context.Context, reloads <-chan os.Signal, stop func()) {
	attached := hasTerminal() && !signal.Ignored(syscall.SIGHUP) // asked now: after a hangup the terminal is gone
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	ctx, cancel := context.WithCancel(ctx)
	stop = func() {
		signal.Stop(hangups)
		cancel()
	}
	if !attached {
		return ctx, hangups, stop
	}
	go forEachSignal(ctx, hangups, func() {
		signal.Ignore(syscall.SIGPIPE) // a reader of the log, such as tee, has ended too
		log.Info("received SIGHUP with a controlling terminal: shutting down")
		cancel()
	})
	return ctx, nil, stop
}

func forEachSignal(ctx context.Context, signals <-chan os.Signal, handle func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
			handle()
		}
	}
}

func hasTerminal() bool {
	tty, err := os.Open("/dev/tty")
	return err == nil && tty.Close() == nil
}
