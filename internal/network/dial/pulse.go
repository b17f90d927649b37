package dial

import (
	"sync/atomic"
	"time"
)

// Pulse records when a proxy last sent a byte, on any of the connections that share it. It is safe for concurrent use.
type Pulse struct {
	began time.Time
	last  atomic.Int64 // the time since began
}

// NewPulse returns a pulse whose silence begins now.
func NewPulse() *Pulse { return &Pulse{began: time.Now()} }

// Silence returns the time since the last byte.
func (p *Pulse) Silence() time.Duration { return time.Since(p.began) - time.Duration(p.last.Load()) }

func (p *Pulse) beat() { p.last.Store(int64(time.Since(p.began))) }
