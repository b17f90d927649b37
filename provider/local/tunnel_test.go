package local

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// tunnelled relays between two pipes and returns their far ends, and a channel that is closed when the relay has ended.
func tunnelled(t *testing.T) (client, destination net.Conn, ended <-chan struct{}) {
	t.Helper()
	client, a := net.Pipe()
	b, destination := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		relay(a, b)
		_, _ = a.Close(), b.Close()
	}()
	t.Cleanup(func() { _, _ = client.Close(), destination.Close() })
	return client, destination, done
}

func TestIdleTunnelEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		_, _, ended := tunnelled(t)
		<-ended
		if took := time.Since(start); took < tunnelIdle || took > tunnelIdle+countInterval {
			t.Errorf("it ended after %v, want about %v", took, tunnelIdle)
		}
	})
}

// A tunnel in which one side sends now and then is not idle, and loses nothing at the limits that it sets in between.
func TestSlowTunnel(t *testing.T) {
	for name, clientSends := range map[string]bool{"client": true, "destination": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				from, to, ended := tunnelled(t)
				if !clientSends {
					from, to = to, from
				}
				var sent bytes.Buffer
				go func() {
					for i := range 100 {
						time.Sleep(time.Duration(i) * tunnelIdle / 101)
						sent.WriteByte(byte(i))
						_, _ = from.Write([]byte{byte(i)})
					}
				}()
				got, err := io.ReadAll(to)
				if <-ended; err != nil || !bytes.Equal(got, sent.Bytes()) || len(got) != 100 {
					t.Errorf("%d bytes arrived, and %v; want the 100 that were sent", len(got), err)
				}
			})
		})
	}
}

// Traffic just before the idle limit keeps a tunnel open, whichever direction wakes first.
func TestLateTrafficKeepsTunnelOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 50 {
			client, destination, ended := tunnelled(t)
			go func() {
				for range 2 {
					time.Sleep(tunnelIdle - time.Second)
					_, _ = destination.Write([]byte("x"))
				}
			}()
			got, err := io.ReadAll(client)
			if <-ended; string(got) != "xx" {
				t.Errorf("the client read %q, %v; want both bytes", got, err)
			}
			time.Sleep(tunnelIdle) // lets the sender end
		}
	})
}

// A peer that takes nothing does not hold a tunnel for ever.
func TestStuckTunnelEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		client, _, ended := tunnelled(t)
		go func() {
			for {
				if _, err := client.Write([]byte("x")); err != nil {
					return
				}
			}
		}()
		<-ended
		if took := time.Since(start); took < tunnelIdle || took > tunnelIdle+countInterval {
			t.Errorf("it ended after %v, want about %v", took, tunnelIdle)
		}
	})
}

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
	go func() { _ = server.Serve(guardedListener{socket, s}) }()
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
	if _, err := io.WriteString(client, "CONNECT "+target.Listener.Addr().String()+" HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	select {
	case <-whole:
	case <-time.After(time.Minute):
		t.Error("the tunnel copies piece by piece")
	}
}
