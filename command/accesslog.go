package command

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// logFile is a file to append to, which can be opened again after it was rotated.
type logFile struct {
	path string
	mu   sync.Mutex
	file *os.File
}

// openAccessLog gives the gateway the writer that --access-log names.
func (s *gatewayServer) openAccessLog(path string) error {
	switch path {
	case "":
		return nil
	case "-":
		signal.Ignore(syscall.SIGPIPE) // a reader that ends must not end the gateway
		s.config.AccessLog = os.Stdout
		return nil
	}
	f := &logFile{path: path}
	if err := f.open(); err != nil {
		return fmt.Errorf("--access-log: %w", err)
	}
	s.config.AccessLog, s.closeLog = f, f.reopenOnHangup(s.config.Logger)
	return nil
}

func (f *logFile) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file.Write(p)
}

func (f *logFile) open() error {
	next, err := os.OpenFile(f.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		f.replace(next)
	}
	return err
}

// replace closes the current file. Either may be nil.
func (f *logFile) replace(next *os.File) {
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = f.file.Close()
	f.file = next
}

// reopenOnHangup opens the file again at each SIGHUP. stop has it closed, and does not wait for the disk.
func (f *logFile) reopenOnHangup(log *slog.Logger) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		forEachSignal(ctx, hangups, func() {
			if err := f.open(); err != nil {
				log.Error("the access log cannot be opened again: the old file stays in use", "err", err)
			}
		})
		signal.Stop(hangups)
		f.replace(nil)
	}()
	return stop
}
