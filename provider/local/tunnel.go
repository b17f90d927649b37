package local

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// countInterval is how often a tunnel interrupts its copy to count traffic. A copy in the kernel reports its bytes only when it
// returns.
const countInterval = 10 * time.Second

// relay copies between two connections, both ways, until both directions have ended or nothing has moved for tunnelIdle. One direction may
// end long before the other. The caller closes the connections.
func relay(client, destination net.Conn) {
	t := tunnel{since: time.Now()}
	var back sync.WaitGroup
	back.Go(func() { t.copy(client, destination) })
	t.copy(destination, client)
	back.Wait()
}

// tunnel is what the two directions of a relay share.
type tunnel struct {
	since time.Time
	moved atomic.Int64 // time of the last traffic, relative to since
}

func (t *tunnel) touch() { t.moved.Store(int64(time.Since(t.since))) }

// idle reports whether nothing has moved for tunnelIdle. It allows one more interval, because the other direction may have copied
// bytes that it has not counted yet.
func (t *tunnel) idle() bool {
	return time.Since(t.since)-time.Duration(t.moved.Load()) >= tunnelIdle+countInterval
}

// copy copies in one direction. An error ends the other direction too.
func (t *tunnel) copy(to, from net.Conn) {
	for {
		next := time.Now().Add(countInterval)
		// A write timeout loses the bytes already read, so it must end the tunnel.
		stuck := next.Add(tunnelIdle)
		_ = from.SetReadDeadline(next) // fails only on a closed connection, which the copy reports
		_ = to.SetWriteDeadline(stuck)
		n, err := io.Copy(to, from)
		if n > 0 || err == nil {
			t.touch()
		}
		switch {
		case err == nil:
			if half, ok := to.(interface{ CloseWrite() error }); ok {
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
