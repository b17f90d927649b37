package lease

import (
	"context"
	"time"
)

// Log stores the state of a [Memory] across restarts: open leases, the latest ended leases, which still accept reports, sessions and
// cooldowns. A [Record] describes one of these, and replaces earlier records of it. Records are numbered from 1 in the order
// of appending, and become durable in that order.
//
// Load is called once, before everything else. The other methods may be called by many goroutines concurrently.
//
// A log that wraps another needs a method "Unwrap() lease.Log", or it hides optional interfaces such as [RemoteLog].
type Log interface {
	// Load calls fn with the latest record of each lease, session and cooldown, in any order. It stops at the first error,
	// including one of fn, and NewMemory then fails.
	Load(fn func(Record) error) error

	// Append queues records and returns the number of the last. The records of one call become durable together or not at all. The
	// log owns the records, but must not keep the slice. Append is called with the store locked and must not block. Sync reports
	// its failures.
	Append(records ...Record) (n uint64)

	// Sync returns nil once all records up to number n are durable. Concurrent callers share one write. If ctx ends first, Sync
	// returns its error. Any other error is final, except in an outage of a [RemoteLog]: unconfirmed records may be lost, no later
	// one is confirmed, and the store stops. With n = 0 there is no write to wait for.
	Sync(ctx context.Context, n uint64) error
}

// RemoteLog is a [Log] whose storage can have an outage. During one, Sync returns an error that wraps [ErrNotReady], and the
// log keeps the queued records to write them later. The store goes on afterwards.
//
// A log whose storage can fill up may have the method OnFull(expire func()), which NewMemory calls once. While it is full, the
// log calls expire from time to time, with no lock held, and the store appends the deletions that are due.
type RemoteLog interface {
	Log

	// Ready returns an error that wraps ErrNotReady while the log cannot confirm records, and otherwise nil. The store then
	// refuses grants and renewals with that error. Ready must not block.
	Ready() error
}

// Record is the stored state of a lease, a session or a cooldown. It holds no credentials. Fields that do not apply are zero.
//
// A [Log] must store every field unchanged, and keep the order within slices. It must interpret
// only Gone and the fields that name the record.
type Record struct {
	// Lease is the ID of the lease that the record is about, and Session the name of the session. Both are empty in a record
	// about a cooldown, which is named by Key and Target. In a session, Target is a digest of its selector, and Steps is 1 if it
	// is in repeated use. Further sessions of one name have that digest appended to Session.
	Lease, Session string
	// Gone deletes the record. Only the fields that name it are set.
	Gone bool

	// Key and Incarnation identify the proxy. In the cooldown of an exit, Key is "@exit/" followed by the exit, and Incarnation is
	// the key of the proxy that was reported. A learned pace has the form of a cooldown that is Opened, with a Key that begins with
	// "@pace/", and also uses Expires, TTL and Place. So have the texts of [Memory.AmendNote] and [Memory.AmendOwners], with the Keys
	// "@note" and "@owners", and the text as Incarnation.
	Key, Incarnation string
	// Target is that of a lease or of a cooldown.
	Target string

	// Expires is when an open lease ends by itself, and TTL how long it was granted or renewed for.
	Expires time.Time
	TTL     time.Duration
	// Request is the request of an open lease, if it has an ID or a session.
	Request *Request
	// Place is the index of the lease in its grant, and Moved is that of the grant.
	Place int
	Moved bool
	// Ended is when a lease ended; zero for an open one.
	Ended time.Time

	// Until is when a session is forgotten, and when the window of a cooldown ends.
	Until time.Time
	// Window is how long the window of a cooldown is, and Steps how many there were in a row.
	Window time.Duration
	Steps  int
	// Since and Outcome describe the report that started the window. RetryAfter is the length of the window if that report has
	// set it; Window is then the length of the last one that no report has set.
	Since      time.Time
	Outcome    Outcome
	RetryAfter time.Duration
	// Trial is the ID of the lease that tries the pair, Opened says that a trial has ended without a verdict, and Change is
	// when the pair changes by itself.
	Trial  string
	Opened bool
	Change time.Time
	// Bans are the IDs of the leases that have started a window, and markers of the store, such as
	// "rest" and "inferred". Their order matters.
	Bans []string

	// Exit is the exit that the bans of a lease belong to. If a log drops it, they belong to the current exit of the proxy.
	Exit string
}
