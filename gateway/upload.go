package gateway

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/network/forward"
)

// bodyChunk is the size of one read ahead, and the longest body that a stream without a slot may keep. Discarding it would take more.
const bodyChunk = 4 << 10

// upload is what a request of HTTP/2 holds for its body.
type upload struct {
	reserved *reservedBody   // nil if the whole body is in memory
	slot     <-chan struct{} // as from streamSlot; nil if it has none yet
	begun    bool            // the gateway has read from the body
}

// admitUpload finds room for the body of a request. One that does not fit into the upload buffer may still be short, and needs
// none of it once it is read. Like any request with a slot, it may keep maxKeptBody.
func (g *Gateway) admitUpload(s stream, r *http.Request, room *uploadRoom) (u upload, err error) {
	if u.reserved, err = room.reserve(r); err == nil {
		return u, nil
	}
	u.begun = true
	limit := bodyChunk
	if tryToFill(g.slots) { // a wait would leave the body in the buffer, and the client's own slot is for those that empty it
		u.slot, limit = g.slots, maxKeptBody
	}
	if s.bufferBody(r, limit) {
		return u, nil
	}
	u.reserved, err = room.reserve(r) // others may have turned out to be short
	if err != nil && u.slot != nil {
		<-u.slot
	}
	return u, err
}

// bufferBody reads the start of a body into memory, and reports whether it has ended within a limit. The request keeps all of it.
func (s stream) bufferBody(r *http.Request, limit int) bool {
	_ = s.control.SetReadDeadline(time.Now().Add(forward.IdleTimeout))
	start, err := io.ReadAll(io.LimitReader(r.Body, int64(limit)+1))
	_ = s.control.SetReadDeadline(time.Time{})
	prepend(r, bytes.NewReader(start))
	return err == nil && len(start) <= limit
}

// readAhead reads up to maxKeptBody of a body without a length in the background, so that a short one ends its reservation while it
// waits for a proxy. The request does not wait for that, because its client may expect a response first.
func readAhead(r *http.Request) {
	if r.ContentLength >= 0 || r.Trailer != nil { // the last read writes the trailers, which the handler may be copying
		return
	}
	body, chunks := r.Body, make(chan []byte, maxKeptBody/bodyChunk)
	go func() { // ends with the stream at the latest
		defer close(chunks)
		buffer := make([]byte, bodyChunk)
		for range cap(chunks) {
			n, err := body.Read(buffer)
			chunks <- bytes.Clone(buffer[:n])
			if err != nil {
				return
			}
		}
	}()
	prepend(r, &chunkReader{chunks: chunks})
}

// prepend returns to a body what was read from it. A body of HTTP/2 repeats its error, so none is lost.
func prepend(r *http.Request, start io.Reader) {
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(start, r.Body), r.Body}
}

// chunkReader reads from a channel until it is closed.
type chunkReader struct {
	chunks <-chan []byte
	unread []byte
}

func (c *chunkReader) Read(p []byte) (int, error) {
	for len(c.unread) == 0 {
		var open bool
		if c.unread, open = <-c.chunks; !open {
			return 0, io.EOF
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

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
