package decision

import (
	"container/list"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/tables"
)

const (
	// A log keeps maxOfTarget records of one target, and maxRecords of all together. One takes about 400 bytes.
	maxOfTarget, maxRecords = 50, min(4096, tables.MaxEntries)
	// mergeTime is for how long the record of an address counts further ones that are alike. It is logged only then.
	mergeTime = 30 * time.Second
	// writeDelay is the time between two writes to the logger.
	writeDelay = 100 * time.Millisecond
)

// Log has the latest records of each target. Its callers hold locks, so a timer writes to the logger. The zero value is ready, and safe for
// concurrent use.
type Log struct {
	mu      sync.Mutex
	targets map[string]*list.Element // of order
	order   list.List                // of *history, the least recently changed first
	size    int

	logger    *slog.Logger // or nil
	unwritten []*Record
	writing   bool // the timer is set, or its call is running
}

// history has the records of one target, the oldest first.
type history struct{ records []*Record }

// UseLogger has further records logged at debug level, unless the log has a logger already. logger may be nil.
func (l *Log) UseLogger(logger *slog.Logger) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.logger == nil {
		l.logger = logger
	}
}

// Of returns the records of a target, the oldest first.
func (l *Log) Of(target string) (all []Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.targets[target]; e != nil {
		for _, r := range e.Value.(*history).records {
			all = append(all, *r)
		}
	}
	return all
}

func (l *Log) add(r Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.Time = time.Now()
	h := l.use(r.Target)
	if i := slices.IndexFunc(h.records, r.repeats); i >= 0 {
		h.records[i].Count++
		return
	}
	kept := new(r)
	h.records = append(h.records, kept)
	l.size++
	l.trim(h)
	l.enqueue(kept)
}

// isOpen reports whether the record still counts others.
func (r Record) isOpen(now time.Time) bool { return r.Address != "" && now.Sub(r.Time) < mergeTime }

func (r Record) repeats(earlier *Record) bool {
	return earlier.isOpen(r.Time) && earlier.Subject == r.Subject && earlier.To == r.To && earlier.Reason.format == r.Reason.format
}

// use returns the history of a target, which it adds if necessary.
func (l *Log) use(target string) *history {
	if l.targets == nil {
		l.targets = map[string]*list.Element{}
	}
	if l.targets[target] == nil {
		l.targets[target] = l.order.PushBack(&history{})
	}
	l.order.MoveToBack(l.targets[target])
	return l.targets[target].Value.(*history)
}

// trim restores the bounds after a history has grown. In its older half the records of addresses go first, because they explain least.
func (l *Log) trim(h *history) {
	if len(h.records) > maxOfTarget {
		i := max(slices.IndexFunc(h.records[:maxOfTarget/2], func(r *Record) bool { return r.Address != "" }), 0)
		h.records = slices.Delete(h.records, i, i+1)
		l.size--
	}
	if l.size > maxRecords {
		oldest := l.order.Remove(l.order.Front()).(*history).records
		delete(l.targets, oldest[0].Target)
		l.size -= len(oldest)
	}
}

// enqueue has a record written. It drops the record if the logger is stuck.
func (l *Log) enqueue(r *Record) {
	if l.logger == nil || len(l.unwritten) >= maxRecords {
		return
	}
	l.unwritten = append(l.unwritten, r)
	if !l.writing {
		l.writing = true
		time.AfterFunc(writeDelay, l.onTimer)
	}
}

func (l *Log) onTimer() {
	if l.isEnabled() {
		l.write(time.Now())
	} else {
		l.Flush() // no record need wait for its count
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writing = len(l.unwritten) > 0
	if l.writing {
		time.AfterFunc(writeDelay, l.onTimer)
	}
}

// isEnabled may be called once a record is queued.
func (l *Log) isEnabled() bool { return l.logger.Enabled(context.Background(), slog.LevelDebug) }

// Flush writes all records to the logger that it has not got yet. The caller must hold no lock.
func (l *Log) Flush() { l.write(time.Now().Add(mergeTime)) }

// write logs the records that are complete at some time. Each keeps its own time.
func (l *Log) write(at time.Time) {
	for _, r := range l.takeComplete(at) {
		if !l.isEnabled() {
			return
		}
		line := slog.NewRecord(r.Time, slog.LevelDebug, "decision", 0)
		line.Add("target", r.Target, "from", r.From, "to", r.To, "reason", r.Text())
		_ = l.logger.Handler().Handle(context.Background(), line) // as a Logger does
	}
}

func (l *Log) takeComplete(at time.Time) (complete []Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.unwritten {
		if !r.isOpen(at) {
			complete = append(complete, *r)
		}
	}
	l.unwritten = slices.DeleteFunc(l.unwritten, func(r *Record) bool { return !r.isOpen(at) })
	return complete
}
