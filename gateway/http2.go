package gateway

import (
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/internal/forward"
)

// maxStreams is how many requests a client may have in progress on one connection.
const maxStreams = 100

// newHTTP2Server returns the server for inspected tunnels whose clients have chosen HTTP/2. It gets them decrypted.
func (g *Gateway) newHTTP2Server() *server {
	s := g.newServer(g.serveHTTP2)
	s.Protocols, s.HTTP2 = new(http.Protocols), &http.HTTP2Config{MaxConcurrentStreams: maxStreams}
	s.Protocols.SetUnencryptedHTTP2(true)
	return s
}

func (g *Gateway) serveHTTP2(w http.ResponseWriter, r *http.Request) {
	s := stream{w, http.NewResponseController(w)}
	if r.ContentLength != 0 {
		_ = s.control.SetReadDeadline(time.Now().Add(forward.IdleTimeout))
	}
	if err := g.serveInspected(s, r, clientOf(r).inspected); err != nil {
		g.refuseRequest(s, r, err)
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
