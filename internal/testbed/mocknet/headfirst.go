package mocknet

import (
	"io"
	"net/http"
	"sync"
)

// headFirst makes a flushing httputil.ReverseProxy send the head of an answer before it reads the body.
//
// ReverseProxy flushes the head from a timer, under the mutex that it holds while it writes the body. If the client does not read, the
// timer waits for that mutex, which stops the clock of a bubble.
type headFirst struct {
	http.ResponseWriter
	once sync.Once
	sent chan struct{}
}

func newHeadFirst(w http.ResponseWriter) *headFirst {
	return &headFirst{ResponseWriter: w, sent: make(chan struct{})}
}

// FlushError implements the flush of http.ResponseController.
func (h *headFirst) FlushError() error {
	defer h.once.Do(func() { close(h.sent) })
	return http.NewResponseController(h.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController take over the connection.
func (h *headFirst) Unwrap() http.ResponseWriter { return h.ResponseWriter }

// holdBody is the ModifyResponse of the ReverseProxy.
func (h *headFirst) holdBody(resp *http.Response) error {
	if resp.StatusCode != http.StatusSwitchingProtocols {
		resp.Body = heldBody{resp.Body, h.sent}
	}
	return nil
}

// heldBody can be read once its channel is closed.
type heldBody struct {
	io.ReadCloser
	released <-chan struct{}
}

func (b heldBody) Read(p []byte) (int, error) {
	<-b.released
	return b.ReadCloser.Read(p)
}
