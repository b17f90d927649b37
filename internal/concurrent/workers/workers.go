// Package workers reuses goroutines, because growing a new stack is the largest cost of a short tunnel or request outside the kernel.
package workers

import "sync/atomic"

// maxIdle bounds the goroutines that wait for work.
const maxIdle = 128

// Pool runs functions concurrently. A nil pool reuses no goroutine.
type Pool struct {
	next chan func()
	idle atomic.Int32
}

// New returns a pool, which the caller must close.
func New() *Pool { return &Pool{next: make(chan func())} }

// Go calls work on an idle goroutine, or on a new one.
func (p *Pool) Go(work func()) {
	if p == nil {
		go work()
		return
	}
	select {
	case p.next <- work:
	default:
		go p.run(work)
	}
}

// Close ends each goroutine once it is idle. It must follow the last call of Go.
func (p *Pool) Close() {
	if p != nil {
		close(p.next)
	}
}

func (p *Pool) run(work func()) {
	for ; work != nil; work = p.await() {
		work()
	}
}

// await returns the next work, or nil if the goroutine should end.
func (p *Pool) await() func() {
	defer p.idle.Add(-1)
	if p.idle.Add(1) > maxIdle {
		return nil
	}
	return <-p.next
}
