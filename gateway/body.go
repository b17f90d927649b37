package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
)

// maxKeptBody is the longest request body that the gateway keeps for further attempts.
const maxKeptBody = 64 << 10

var errBodyUsed = errors.New("an earlier attempt has read the body of the request")

// makeRepeatable lets further attempts send the body of a request: a short one always, any other if no attempt has read from it.
func makeRepeatable(r *http.Request) (err error) {
	switch body := r.Body; {
	case body == nil:
		return nil
	case r.ContentLength > 0 && r.ContentLength <= maxKeptBody && r.Header["Expect"] == nil: // reading would answer for the site
		kept, err := io.ReadAll(body)
		if err != nil {
			return fmt.Errorf("reading the body of the request: %w", err)
		}
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(kept)), nil }
	default:
		r.GetBody = (&exclusiveBody{body: body}).open
	}
	r.Body, err = r.GetBody()
	return err
}

// exclusiveBody gives a body to the latest of several readers, until one has begun to read. The writer of a failed attempt may still be running,
// and must not take the body from the next.
type exclusiveBody struct {
	body io.Reader

	mu     sync.Mutex
	latest *exclusiveReader
	begun  bool
}

func (b *exclusiveBody) open() (io.ReadCloser, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.begun {
		return nil, errBodyUsed
	}
	b.latest = &exclusiveReader{b}
	return io.NopCloser(b.latest), nil
}

// claim reports whether a reader may read.
func (b *exclusiveBody) claim(r *exclusiveReader) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.begun = b.begun || b.latest == r
	return b.latest == r
}

type exclusiveReader struct{ of *exclusiveBody }

func (r *exclusiveReader) Read(p []byte) (int, error) {
	if !r.of.claim(r) {
		return 0, errBodyUsed
	}
	return r.of.body.Read(p)
}
