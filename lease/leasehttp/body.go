package leasehttp

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/proxyfleet/fleet/lease"
)

// timedReader applies Config.Timeout to each read.
type timedReader struct {
	a *attempt
	r io.Reader
}

func (p *timedReader) Read(b []byte) (int, error) {
	p.a.clock.Reset(p.a.t.cfg.Timeout)
	defer p.a.clock.Stop()
	return p.r.Read(b)
}

// bufferedBody returns a body that has arrived completely.
func bufferedBody(body []byte) io.ReadCloser {
	if len(body) == 0 {
		return http.NoBody
	}
	return io.NopCloser(bytes.NewReader(body))
}

// streamedBody is a body that is still arriving. The attempt ends when it is read to the end or closed.
type streamedBody struct {
	a      *attempt
	r      io.Reader
	c      io.Closer
	report lease.Report // what is to be reported if it does not break off
	mu     sync.Mutex   // one read at a time
	err    error
}

// streamedBody returns a body that begins with the bytes already read.
func (a *attempt) streamedBody(head []byte, body io.ReadCloser, report lease.Report) io.ReadCloser {
	b := &streamedBody{a: a, r: io.MultiReader(bytes.NewReader(head), &timedReader{a, body}), c: body, report: report}
	if w, ok := body.(io.Writer); ok { // of a connection that has switched protocols
		return struct {
			*streamedBody
			io.Writer
		}{b, w}
	}
	return b
}

func (b *streamedBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil {
		return 0, b.err
	}
	done := b.a.held.use()
	n, err := b.r.Read(p)
	done()
	switch {
	case err == nil:
		return n, nil
	case errors.Is(err, io.EOF):
		b.a.end(b.report)
		b.err = io.EOF
	default:
		b.err = b.a.newError(err)
		b.a.end(lease.Report{})
	}
	return n, b.err
}

// Close ends the lease of a body that was not read to its end.
func (b *streamedBody) Close() error {
	err := b.c.Close()
	b.a.end(b.report)
	return err
}

// requestBody records whether the caller's reader has failed.
type requestBody struct {
	io.ReadCloser
	closed, broken atomic.Bool
}

func (s *requestBody) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && !s.closed.Load() {
		s.broken.Store(true)
	}
	return n, err
}

func (s *requestBody) Close() error {
	if s.closed.Swap(true) {
		return nil
	}
	return s.ReadCloser.Close()
}

// connSet holds the connections of an attempt: one, or two if net/http has dialled again.
type connSet struct {
	mu     sync.Mutex
	open   []net.Conn
	closed bool
}

// add adds a connection, or closes it if the set is closed.
func (l *connSet) add(c net.Conn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		_ = c.Close()
		return net.ErrClosed
	}
	l.open = append(l.open, c)
	return nil
}

func (l *connSet) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, c := range l.open {
		_ = c.Close()
	}
}
