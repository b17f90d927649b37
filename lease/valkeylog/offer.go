package valkeylog

import "sync"

// Offer lets another process take the log immediately, as after [Log.Close], and keeps using it until one does. The log then fails
// with [ErrFenced]. There is still one holder, because each [Log.Sync] waits for a write of its own during an offer.
//
// It is for a leader that cannot renew its term, and may have a successor. It does not wait. After withdraw, the log is held as before.
func (l *Log) Offer() (withdraw func()) {
	count := func(n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.offer.callers += n
		l.signal()
	}
	count(1)
	return sync.OnceFunc(func() { count(-1) })
}

// offer is the state of [Log.Offer]. The lock of the log guards it.
type offer struct {
	callers          int    // that have not withdrawn
	open             bool   // the engine may show the log as released
	begun, confirmed uint64 // count commits
}

// begin counts a commit, and reports whether that offers the log.
func (o *offer) begin() bool {
	o.begun++
	o.open = o.open || o.callers > 0
	return o.callers > 0
}

// confirm records that the last commit has succeeded.
func (o *offer) confirm(offered bool) { o.confirmed, o.open = o.begun, offered }
