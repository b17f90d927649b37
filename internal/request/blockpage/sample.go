package blockpage

import (
	"io"
	"sync"
)

// Sample is a body that keeps its first bytes.
type Sample struct {
	io.ReadCloser
	mu    sync.Mutex // the exchange may end during a read
	start []byte
}

// NewSample returns a sample of a body whose head has been read. The rest may be nil.
func NewSample(head []byte, rest io.ReadCloser) *Sample {
	s := &Sample{ReadCloser: rest}
	s.keep(head)
	return s
}

// Read implements [io.Reader].
func (s *Sample) Read(b []byte) (int, error) {
	n, err := s.ReadCloser.Read(b)
	s.keep(b[:n])
	return n, err
}

func (s *Sample) keep(b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.start = append(s.start, b[:min(len(b), SmallPage-len(s.start))]...)
}

// Bytes returns at most [SmallPage] bytes.
func (s *Sample) Bytes() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.start
}
