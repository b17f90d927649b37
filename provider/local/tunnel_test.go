package local

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/network/forward"
)

// receiver is a TCP connection that notes how it is written to.
type receiver struct {
	*net.TCPConn
	whole chan bool
}

func (r receiver) ReadFrom(from io.Reader) (int64, error) {
	select {
	case r.whole <- true:
	default:
	}
	return r.TCPConn.ReadFrom(from)
}

// A tunnel hands its two TCP connections to each other, so that the kernel can copy.
func TestKernelCopiesTunnels(t *testing.T) {
	target := httptest.NewServer(http.NotFoundHandler())
	defer target.Close()
	s, whole := newConns(), make(chan bool, 1)
	f := newForwarder(newGate(nil), func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return s.add(receiver{c.(*net.TCPConn), whole}, false), nil
	}, slog.New(slog.DiscardHandler))
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := newServer(t.Context(), f, slog.New(slog.DiscardHandler))
	go func() { _ = forward.Serve(server, guardedListener{socket, s}) }()
	defer func() {
		_ = server.Close()
		s.close()
		<-s.drain()
	}()

	client, err := net.Dial("tcp", socket.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := io.WriteString(client, "CONNECT "+target.Listener.Addr().String()+" HTTP/1.1\r\nHost: x\r\n\r\n"+strings.Repeat("x", 32<<10)); err != nil {
		t.Fatal(err)
	}
	select {
	case <-whole:
	case <-time.After(time.Minute):
		t.Error("the tunnel copies piece by piece")
	}
}
