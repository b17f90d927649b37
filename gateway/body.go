package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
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
		claimed := new(atomic.Bool)
		r.GetBody = func() (io.ReadCloser, error) {
			if claimed.Load() {
				return nil, errBodyUsed
			}
			return io.NopCloser(&exclusiveReader{body: body, claimed: claimed}), nil
		}
	}
	r.Body, err = r.GetBody()
	return err
}

// exclusiveReader is one of several readers of a body. The first one that reads gets all of it.
type exclusiveReader struct {
	body    io.Reader
	claimed *atomic.Bool
	owner   bool
}

func (r *exclusiveReader) Read(b []byte) (int, error) {
	if !r.owner && r.claimed.Swap(true) {
		return 0, errBodyUsed
	}
	r.owner = true
	return r.body.Read(b)
}
