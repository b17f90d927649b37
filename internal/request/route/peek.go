package route

import (
	"bytes"
	"io"
	"time"
)

// A front that buffers nothing looks for the text of a sign in so many bytes of a body, for so long. A stream is delayed only once.
const (
	peekSize = 256 << 10
	peekTime = 2 * time.Second
)

// peek returns the beginning of a body, and the rest of it, which is nil if the body has ended.
func peek(body io.ReadCloser) (head []byte, rest io.ReadCloser, err error) {
	p := &peeked{ReadCloser: body, chunks: make(chan chunk, 1)}
	timeout := time.NewTimer(peekTime)
	defer timeout.Stop()
	for len(head) < peekSize {
		go p.readChunk()
		select {
		case c := <-p.chunks:
			if head = append(head, c.data...); c.err == io.EOF { //nolint:errorlint // readers return it as it is
				return head, nil, nil
			} else if c.err != nil {
				return nil, nil, c.err
			}
		case <-timeout.C:
			return head, p, nil
		}
	}
	return head, body, nil
}

// peeked is a body of which one read was left under way.
type peeked struct {
	io.ReadCloser
	buffer   [16 << 10]byte
	chunks   chan chunk
	caughtUp bool // that read has ended
	left     bytes.Reader
	err      error // follows left
}

type chunk struct {
	data []byte
	err  error
}

func (p *peeked) readChunk() {
	n, err := p.ReadCloser.Read(p.buffer[:])
	p.chunks <- chunk{p.buffer[:n], err}
}

func (p *peeked) Read(b []byte) (int, error) {
	if !p.caughtUp {
		c := <-p.chunks
		p.left.Reset(c.data)
		p.caughtUp, p.err = true, c.err
	}
	switch {
	case p.left.Len() > 0:
		return p.left.Read(b)
	case p.err != nil:
		return 0, p.err
	}
	return p.ReadCloser.Read(b)
}
