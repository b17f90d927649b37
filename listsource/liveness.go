package listsource

import "time"

const (
	// firstProbes is how long the first list of a process may take to have a healthy entry.
	firstProbes = 30 * time.Second
	// briefOutage is how long a list that has worked may lack a healthy entry. It is well below the
	// default wait of a request, so that the next list can still serve the first requests that wait.
	briefOutage = 5 * time.Second
	// firstEarlyRead is the least time between a read and an early one. It doubles with each early read.
	firstEarlyRead = 30 * time.Second
)

// liveness decides when a list counts as dead, and when a dead list may be read ahead of its schedule.
type liveness struct {
	deadAt     time.Time // unless an entry is healthy before then; zero until there is a list
	lastRead   time.Time
	earlyReads int  // that have not helped
	replaced   bool // a read has brought other proxies since an entry was last healthy
}

// observe records whether the list in use has a healthy entry. A list that recovers by itself keeps
// its backoff, so that a flapping network does not cost a download each time.
func (l *liveness) observe(healthy bool) {
	switch {
	case healthy:
		l.deadAt = time.Now().Add(briefOutage)
		if l.replaced {
			l.earlyReads = 0
		}
		l.replaced = false
	case l.deadAt.IsZero():
		l.deadAt = time.Now().Add(firstProbes)
	}
}

// noteRead records the end of a read, whatever its result.
func (l *liveness) noteRead(early bool) {
	l.lastRead = time.Now()
	if early {
		l.earlyReads++
	} else if !l.isDead() {
		l.earlyReads = 0
	}
}

// noteReplacement records that the list in use has new proxies or passwords.
func (l *liveness) noteReplacement() { l.replaced = true }

func (l *liveness) isDead() bool { return !l.deadAt.IsZero() && !time.Now().Before(l.deadAt) }

// allowsEarlyRead reports whether the list is dead and its backoff has passed. The backoff needs no
// limit, because the scheduled read comes first once it exceeds the refresh interval.
func (l *liveness) allowsEarlyRead() bool {
	return l.isDead() && time.Since(l.lastRead) >= firstEarlyRead<<l.earlyReads
}
