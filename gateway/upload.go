package gateway

import (
	"io"
	"net/http"
	"sync"
)

// uploadRoom divides the upload buffer of one connection of HTTP/2. If waiting requests could fill it, those that they wait for could
// never finish their uploads. The zero value is ready, and safe for concurrent use.
type uploadRoom struct {
	mu       sync.Mutex
	reserved int64
}

// reserve sets aside what the body of a request can take of the buffer, until the body ends or is released.
func (u *uploadRoom) reserve(r *http.Request) (*reservedBody, error) {
	size := r.ContentLength
	if size < 0 || size > uploadWindow {
		size = uploadWindow
	}
	if !u.add(size) {
		return nil, &refusal{status: http.StatusServiceUnavailable, kind: "connection_limit_reached",
			text: "this connection has too many concurrent uploads: send at most 100 at a time, or use HTTP/1.1"}
	}
	body := &reservedBody{ReadCloser: r.Body, release: sync.OnceFunc(func() { u.add(-size) }), reading: make(chan struct{}, 1)}
	r.Body = body
	return body, nil
}

// add reports whether the bytes fit, and counts them if so.
func (u *uploadRoom) add(size int64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.reserved+size > uploadBuffer {
		return false
	}
	u.reserved += size
	return true
}

type reservedBody struct {
	io.ReadCloser
	release func()
	reading chan struct{} // full during a read, because one of the transport may outlast the response
}

func (b *reservedBody) Read(p []byte) (int, error) {
	b.reading <- struct{}{}
	defer func() { <-b.reading }()
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.release()
	}
	return n, err
}
