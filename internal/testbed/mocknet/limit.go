package mocknet

import (
	"slices"
	"time"
)

// Limit is what a site allows one key, such as an address: N requests in a period. The zero value allows everything.
type Limit struct {
	Counting Counting
	N        int
	Period   time.Duration
	// Grace is the longest time by which a Bucket delays a request, instead of refusing it. Defaults to none.
	Grace time.Duration
}

// Counting is how a [Limit] counts requests.
type Counting string

// The ways to count.
const (
	Bucket    Counting = "bucket"    // holds N requests, and fills in the period
	Window    Counting = "window"    // begins with its first request
	Aligned   Counting = "aligned"   // windows follow the Unix time
	Sliding   Counting = "sliding"   // counts what it has served
	Estimated Counting = "estimated" // slides by weighing the previous window, and counts refusals too, as HAProxy does
	AtOnce    Counting = "at-once"   // a request is held for the period
)

// Every returns a limit of one request in a mean interval, and some at once.
func Every(interval time.Duration, burst int, c Counting) Limit {
	return Limit{Counting: c, N: burst, Period: time.Duration(burst) * interval}
}

// Count is the state of a [Limit] for one key. The zero value has seen no request. It is not safe for concurrent use.
type Count struct {
	end            time.Time // of the window, or when the bucket is full
	used, previous int
	recent         []time.Time
}

// Verdict is the result of counting a request.
type Verdict struct {
	Allowed bool
	// Left is the number of requests that are allowed after this one.
	Left int
	// Reset is the time until the window ends, or the bucket is full.
	Reset time.Duration
	// Wait is the time until a refused request would be allowed, or the delay of an allowed one.
	Wait time.Duration
}

// Take counts a request. The limit may change between calls.
func (l Limit) Take(c *Count, now time.Time) Verdict {
	switch {
	case l.Period == 0:
		return Verdict{Allowed: true}
	case l.Counting == Bucket:
		return l.takeFromBucket(c, now)
	case l.Counting == Sliding, l.Counting == AtOnce:
		return l.takeFromRecent(c, now)
	}
	return l.takeFromWindow(c, now)
}

func (l Limit) takeFromBucket(c *Count, now time.Time) Verdict {
	interval, debt := l.Period/time.Duration(l.N), max(c.end.Sub(now), 0)
	wait := max(debt+interval-l.Period, 0)
	if wait > l.Grace {
		return Verdict{Reset: debt, Wait: wait}
	}
	debt += interval
	c.end = now.Add(debt)
	return Verdict{Allowed: true, Left: max(int((l.Period-debt)/interval), 0), Reset: debt, Wait: wait}
}

func (l Limit) takeFromRecent(c *Count, now time.Time) Verdict {
	c.recent = slices.DeleteFunc(c.recent, func(at time.Time) bool { return now.Sub(at) >= l.Period })
	if len(c.recent) >= l.N {
		wait := c.recent[0].Add(l.Period).Sub(now)
		return Verdict{Reset: wait, Wait: wait}
	}
	c.recent = append(c.recent, now)
	return Verdict{Allowed: true, Left: l.N - len(c.recent), Reset: c.recent[0].Add(l.Period).Sub(now)}
}

func (l Limit) takeFromWindow(c *Count, now time.Time) Verdict {
	switch {
	case now.Before(c.end):
	case l.Counting == Aligned:
		c.end, c.used = now.Add(l.Period-time.Duration(now.UnixNano())%l.Period), 0
	case l.Counting == Estimated && now.Sub(c.end) < l.Period:
		c.end, c.previous, c.used = c.end.Add(l.Period), c.used, 0
	default:
		c.end, c.previous, c.used = now.Add(l.Period), 0, 0
	}
	c.used++
	reset := c.end.Sub(now)
	left := l.N - c.used - c.previous*int(reset)/int(l.Period)
	if left < 0 {
		return Verdict{Reset: reset, Wait: reset}
	}
	return Verdict{Allowed: true, Left: left, Reset: reset}
}

// Counts has a [Count] for each key. The zero value is ready. It is not safe for concurrent use.
type Counts[K comparable] struct {
	byKey map[K]*Count
}

// Take is like [Limit.Take] for the count of a key.
func (c *Counts[K]) Take(l Limit, key K, now time.Time) Verdict {
	if c.byKey == nil {
		c.byKey = map[K]*Count{}
	}
	if c.byKey[key] == nil {
		c.byKey[key] = new(Count)
	}
	return l.Take(c.byKey[key], now)
}
