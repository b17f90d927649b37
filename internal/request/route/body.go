package route

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// streamedBody is a body that is still arriving. Its transfer ends when it is read to the end or closed.
type streamedBody struct {
	x   *transfer
	r   io.Reader
	c   io.Closer
	mu  sync.Mutex // allows one read at a time
	err error

	unread atomic.Int64 // of Content-Length; negative if there is none
}

// newStreamedBody returns a body that begins with the bytes already read.
func newStreamedBody(x *transfer) io.ReadCloser {
	remainder := x.resp.Body
	b := &streamedBody{x: x, r: io.MultiReader(bytes.NewReader(x.head), x.exchange.Timed(remainder)), c: remainder}
	b.unread.Store(x.resp.ContentLength)
	b.setIdle(true)
	if w, ok := remainder.(io.Writer); ok { // the connection has switched protocols
		return struct {
			*streamedBody
			io.Writer
		}{b, w}
	}
	return b
}

// setIdle lets the lease of a forgotten body expire. A gateway forgets none, and shares its leases.
func (b *streamedBody) setIdle(idle bool) {
	if !b.x.sender.cfg.Gateway {
		b.x.attempt.Lease.SetIdle(idle)
	}
}

func (b *streamedBody) Read(p []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err != nil {
		return 0, b.err
	}
	b.setIdle(false)
	began := time.Now()
	cleanAfterPanic(func() { n, err = b.r.Read(p) }, b.x.abort)
	b.setIdle(true)
	b.unread.Add(-int64(n))
	b.x.delivered.Add(int64(n))
	if errors.Is(err, io.EOF) {
		b.err = io.EOF
		b.x.end(complete)
	} else if err != nil {
		failure := b.x.explain(err)
		b.x.describe(failure)
		b.err = b.x.rules.Export(failure)
		b.endEarly(b.endingBy(failure, time.Since(began)))
	}
	return n, b.err
}

// endingBy returns how the body ends by the failure of a read that has taken some time. A client may leave a quiet stream at any time,
// but has waited in vain for a document or a body of known length.
func (b *streamedBody) endingBy(failure *Error, took time.Duration) ending {
	waitedInVain := failure.By == Client && took >= givenUpAfter && (b.x.resp.ContentLength > 0 || isHTML(b.x.resp))
	if (failure.BrokeOff() || waitedInVain) && !isEndless(b.x.resp) {
		return cutOff
	}
	return broken
}

func (b *streamedBody) Close() error {
	defer b.endEarly(closedEarly)
	return b.c.Close()
}

// endEarly ends a body before EOF. In HTTP/2 that may follow the last byte, when a client has already left with the whole page.
func (b *streamedBody) endEarly(how ending) {
	if b.unread.Load() == 0 && b.x.resp.ContentLength > 0 {
		how = complete
	}
	b.x.end(how)
}
