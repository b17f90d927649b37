package forward

import (
	"bytes"
	"io"
	"net"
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
		new(Tunnels).New(End{Conn: a}, End{Conn: b}).Relay()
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
		if took := time.Since(start); took != IdleTimeout {
			t.Errorf("it ended after %v, want %v", took, IdleTimeout)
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
						time.Sleep(time.Duration(i) * IdleTimeout / 101)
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
					time.Sleep(IdleTimeout - time.Second)
					_, _ = destination.Write([]byte("x"))
				}
			}()
			got, err := io.ReadAll(client)
			if <-ended; string(got) != "xx" {
				t.Errorf("the client read %q, %v; want both bytes", got, err)
			}
			time.Sleep(IdleTimeout) // lets the sender end
		}
	})
}

// A peer that does not read does not hold a tunnel for ever.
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
		if took := time.Since(start); took != IdleTimeout {
			t.Errorf("it ended after %v, want %v", took, IdleTimeout)
		}
	})
}
