package cli

import (
	"io"
	"os"
	"sync"
)

// Prefixed is a writer of whole lines that begins each with the name of the program.
type Prefixed struct{ W io.Writer }

// Write writes one line.
func (p Prefixed) Write(line []byte) (int, error) {
	n, err := p.W.Write(append([]byte(prefix), line...))
	return max(0, n-len(prefix)), err
}

// Synchronize makes two writers, which may be the same, safe for concurrent use. A file stays a file, so that a child inherits it.
func Synchronize(stdout, stderr io.Writer) (_, _ io.Writer) {
	var mu sync.Mutex
	wrap := func(w io.Writer) io.Writer {
		if _, ok := w.(*os.File); ok {
			return w
		}
		return locked{&mu, w}
	}
	return wrap(stdout), wrap(stderr)
}

type locked struct {
	mu *sync.Mutex
	w  io.Writer
}

func (l locked) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}
