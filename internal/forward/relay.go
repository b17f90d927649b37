package forward

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// IdleTimeout ends a tunnel or a body in which no byte has moved.
const IdleTimeout = 5 * time.Minute

// shortMessage is the size below which a message is copied without the help of the kernel. A TLS ClientHello fits.
const shortMessage = 4096

// countInterval is how often a tunnel interrupts its copy to count traffic. A copy in the kernel reports its bytes only when it
// returns.
const countInterval = 10 * time.Second

// Tunnels relays tunnels and reuses their buffers. The zero value is ready, and safe for concurrent use.
type Tunnels struct{ buffers sync.Pool }

// Relay copies between two connections, both ways, until both directions have ended or nothing has moved for IdleTimeout. One direction may
// end long before the other. The caller closes the connections.
func (ts *Tunnels) Relay(client, destination net.Conn) {
	t := tunnel{since: time.Now(), buffers: &ts.buffers}
	var back sync.WaitGroup
	back.Go(func() { t.copy(client, destination) })
	t.copy(destination, client)
	back.Wait()
}

// tunnel is what the two directions of a relay share.
type tunnel struct {
	since time.Time
	moved atomic.Int64 // time of the last traffic, relative to since
	ended atomic.Bool  // one direction has reached its end

	buffers *sync.Pool
}

func (t *tunnel) touch() { t.moved.Store(int64(time.Since(t.since))) }

// idle reports whether nothing has moved for IdleTimeout. It allows one more interval, because the other direction may have copied
// bytes that it has not counted yet.
func (t *tunnel) idle() bool {
	return time.Since(t.since)-time.Duration(t.moved.Load()) >= IdleTimeout+countInterval
}

// copy copies in one direction. An error ends the other direction too.
func (t *tunnel) copy(to, from net.Conn) {
	first, ok := t.buffers.Get().(*[shortMessage]byte)
	if !ok {
		first = new([shortMessage]byte)
	}
	defer t.buffers.Put(first)
	for {
		next := time.Now().Add(countInterval)
		// A write timeout loses the bytes already read, so it must end the tunnel.
		stuck := next.Add(IdleTimeout)
		_ = from.SetReadDeadline(next) // fails only on a closed connection, which the copy reports
		_ = to.SetWriteDeadline(stuck)
		n, err := move(to, from, first[:])
		if n > 0 || err == nil {
			t.touch()
		}
		switch {
		case err == nil:
			if t.ended.Swap(true) {
				_ = to.Close() // saves the system call of a half-close
			} else if half, ok := to.(interface{ CloseWrite() error }); ok {
				_ = half.CloseWrite()
			}
			return
		case !errors.Is(err, os.ErrDeadlineExceeded), !time.Now().Before(stuck), t.idle():
			_ = to.Close()
			_ = from.Close()
			return
		}
	}
}

// move is io.Copy, with which the kernel copies between TCP connections. That takes a pipe, even while it waits, so move begins it
// only when a read has filled the buffer. An idle tunnel thus holds two file descriptors instead of six.
func move(to, from net.Conn, first []byte) (moved int64, err error) {
	for n := 0; n < len(first); {
		if n, err = from.Read(first); n > 0 {
			moved += int64(n)
			if _, err := to.Write(first[:n]); err != nil {
				return moved, err
			}
		}
		if errors.Is(err, io.EOF) {
			return moved, nil
		}
		if err != nil {
			return moved, err
		}
	}
	rest, err := io.Copy(to, from)
	return moved + rest, err
}
