package command

import (
	"bytes"
	"context"
	"fmt"
	"io"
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
	torn bool // the file ends within a line
}

// openAccessLog gives the gateway the writer that --access-log names.
func (s *gatewayServer) openAccessLog(path string) error {
	switch path {
	case "":
		return nil
	case "-":
		signal.Ignore(syscall.SIGPIPE) // a reader that ends must not end the gateway
		s.config.AccessLog = &logFile{file: os.Stdout, torn: endsWithinLine(os.Stdout, "/dev/stdout")}
		return nil
	}
	f := &logFile{path: path}
	if err := f.open(); err != nil {
		return fmt.Errorf("--access-log: %w", err)
	}
	s.config.AccessLog, s.closeLog = f, f.reopenOnHangup(s.config.Logger)
	return nil
}

// Write appends lines. It takes back the part of a line that a full disk leaves, and ends one that it has found in the file.
func (f *logFile) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.torn {
		if _, err := f.file.WriteString("\n"); err != nil {
			return 0, err
		}
		f.torn = false
	}
	n, err := f.file.Write(p)
	whole := bytes.LastIndexByte(p[:n], '\n') + 1
	if err == nil || whole == n {
		return n, err
	}
	f.torn = !takeBack(f.file, n-whole)
	return whole, err
}

// takeBack removes the last n bytes that were written to a file, and reports whether it did. It does not if another process has
// appended since.
func takeBack(file *os.File, n int) bool {
	end, seekErr := file.Seek(0, io.SeekCurrent)
	info, err := file.Stat()
	if seekErr != nil || err != nil || info.Size() != end || file.Truncate(end-int64(n)) != nil {
		return false
	}
	_, err = file.Seek(0, io.SeekEnd) // standard output need not be in append mode
	return err == nil
}

// endsWithinLine reports whether a file may end with a part of a line, as after a kill. The file is open for writing only, so its
// last byte is read through a path.
func endsWithinLine(file *os.File, path string) bool {
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	reader, err := os.Open(path)
	if err != nil {
		return true
	}
	defer reader.Close()
	var last [1]byte
	_, err = reader.ReadAt(last[:], info.Size()-1)
	return err != nil || last[0] != '\n'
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
	f.file, f.torn = next, endsWithinLine(next, f.path)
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
