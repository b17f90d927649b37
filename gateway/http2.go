package gateway

import (
	"context"
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/internal/network/forward"
)

// The limits of HTTP/2. A window is how many bytes the gateway takes before their receiver reads them.
const (
	maxStreams     = 100 // requests in progress on one connection of a client
	maxFrame       = 16 << 10
	uploadWindow   = 64 << 10
	downloadWindow = 256 << 10
)

// newHTTP2Server returns the server for inspected tunnels whose clients have chosen HTTP/2. It gets them decrypted.
func (g *Gateway) newHTTP2Server() *server {
	s := g.newServer(g.serveHTTP2)
	s.Protocols, s.HTTP2 = new(http.Protocols), &http.HTTP2Config{
		MaxConcurrentStreams: maxStreams, MaxReadFrameSize: maxFrame, MaxReceiveBufferPerStream: uploadWindow,
		MaxReceiveBufferPerConnection: maxStreams * uploadWindow, // streams that wait must not block the upload of another
	}
	s.Protocols.SetUnencryptedHTTP2(true)
	return s
}

func (g *Gateway) serveHTTP2(w http.ResponseWriter, r *http.Request) {
	in := clientOf(r).inspected
	slot := g.streamSlot(r.Context(), in)
	if slot == nil {
		return
	}
	defer func() { <-slot }()
	s := stream{w, http.NewResponseController(w)}
	if r.ContentLength != 0 {
		_ = s.control.SetReadDeadline(time.Now().Add(forward.IdleTimeout))
	}
	if err := g.serveInspected(s, r, in); err != nil {
		g.refuseRequest(s, r, err)
	}
}

// streamSlot waits for room for a stream, which needs a connection to a proxy. One stream at a time uses the slot of its client, so
// each client makes progress. The caller frees the slot by receiving from the result, which is nil if ctx has ended.
func (g *Gateway) streamSlot(ctx context.Context, in *inspection) <-chan struct{} {
	select {
	case in.ownSlot <- struct{}{}:
		return in.ownSlot
	default:
	}
	select {
	case in.ownSlot <- struct{}{}:
		return in.ownSlot
	case g.slots <- struct{}{}:
		return g.slots
	case <-ctx.Done():
		return nil
	}
}

// stream is a response that fails if the client stops reading it, which does not block the connection.
type stream struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (s stream) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func (s stream) Write(b []byte) (int, error) {
	_ = s.control.SetWriteDeadline(time.Now().Add(forward.IdleTimeout))
	return s.ResponseWriter.Write(b)
}
