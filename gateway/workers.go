package gateway

import "sync/atomic"

// maxIdleWorkers bounds the goroutines that wait for a client.
const maxIdleWorkers = 128

// workers are the goroutines that serve clients. They are reused, because growing a new stack is the largest cost of a short
// tunnel outside the kernel.
type workers struct {
	next chan *client // closed after the last call of start
	idle atomic.Int32
}

// start serves a client on an idle goroutine, or on a new one.
func (w *workers) start(c *client, serve func(*client)) {
	select {
	case w.next <- c:
	default:
		go func() {
			for ; c != nil; c = w.await() {
				serve(c)
			}
		}()
	}
}

// await returns the next client, or nil if the goroutine should end.
func (w *workers) await() *client {
	defer w.idle.Add(-1)
	if w.idle.Add(1) > maxIdleWorkers {
		return nil
	}
	return <-w.next
}
