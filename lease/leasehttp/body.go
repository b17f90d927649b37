package leasehttp

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"time"
)

// emptyBodyWait is how long a body may take to show that it is empty, as in net/http.
const emptyBodyWait = 200 * time.Millisecond

// withoutEmptyBody returns a request without a body in place of one whose body is empty, so that it can be sent again. Like net/http,
// it reads ahead only for the methods that usually have no body.
func withoutEmptyBody(r *http.Request) *http.Request {
	unknown := r.Body != nil && r.Body != http.NoBody && r.GetBody == nil && r.ContentLength <= 0
	if !unknown || len(r.Trailer) > 0 || !slices.Contains([]string{"", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodDelete}, r.Method) {
		return r
	}
	body := &peekedBody{ReadCloser: r.Body, done: make(chan struct{})}
	go body.peek()
	r = new(*r)
	r.Body = body
	select {
	case <-body.done:
		if errors.Is(body.err, io.EOF) {
			_ = body.Close()
			r.Body = http.NoBody
			r.ContentLength = 0
		}
	case <-time.After(emptyBodyWait):
	case <-r.Context().Done():
	}
	return r
}

// peekedBody is a body whose first byte is read ahead. Closing it ends that read.
type peekedBody struct {
	io.ReadCloser
	done  chan struct{} // closed when first or err is set
	first []byte
	err   error
}

func (b *peekedBody) peek() {
	defer close(b.done)
	b.first = make([]byte, 1)
	_, b.err = io.ReadFull(b.ReadCloser, b.first)
}

func (b *peekedBody) Read(p []byte) (int, error) {
	<-b.done
	if b.err != nil {
		return 0, b.err
	}
	if len(b.first) == 0 {
		return b.ReadCloser.Read(p)
	}
	n := copy(p, b.first)
	b.first = b.first[n:]
	return n, nil
}
