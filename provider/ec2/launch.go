package ec2

import (
	"maps"
	"sync"
	"time"
)

// launch is the search for the next token of a place. It may span several calls of Create.
type launch struct {
	// turn is the lowest one that may have an instance.
	turn int
	// refused reports whether the last use of the turn's token failed for capacity, and so made no instance.
	refused bool
	// settles is when reads will show any instance of a token that was used with other parameters. It is zero without such a token.
	settles time.Time

	idle time.Time // since when no Create uses it; guarded by launches.mu
}

// skipTo notes that the turns below this one have no instance.
func (l *launch) skipTo(turn int) {
	if turn > l.turn {
		l.turn, l.refused = turn, false
	}
}

func (l *launch) expired() bool { return !l.idle.IsZero() && time.Since(l.idle) > time.Hour }

// launches holds the launches of the last hour.
type launches struct {
	mu     sync.Mutex
	open   map[place]*launch
	pruned time.Time
}

// begin returns the launch of a place, or nil while another call has it.
func (all *launches) begin(at place) *launch {
	all.mu.Lock()
	defer all.mu.Unlock()
	if time.Since(all.pruned) > time.Hour {
		maps.DeleteFunc(all.open, func(_ place, l *launch) bool { return l.expired() })
		all.pruned = time.Now()
	}
	l, ok := all.open[at]
	switch {
	case !ok, l.expired():
		l = &launch{}
		all.open[at] = l
	case l.idle.IsZero():
		return nil
	}
	l.idle = time.Time{}
	return l
}

// end gives a launch back. One that has led to an instance keeps its turn: until reads show that instance, a repeated Create would
// otherwise launch another with an earlier token that EC2 has forgotten.
func (all *launches) end(at place, finished bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	l := all.open[at]
	if finished {
		*l = launch{turn: l.turn}
	}
	l.idle = time.Now()
}
