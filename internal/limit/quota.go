package limit

import "time"

// spread is the part of the time until the reset over which the second half of a quota is spread. The rest absorbs delays.
const spread = 0.9

// Quota counts the requests within a quota. The zero value is no quota.
type Quota struct {
	// Limit is the number of requests in one window, and Window the longest time until a reset that is known.
	Limit  int
	Window time.Duration
	// Reset is when the present window ends.
	Reset time.Time

	// Answers overtake each other, and a cache may repeat one. So the count rests on the extremes that they have stated.
	highest, lowest, answers int
}

// Note adds an answer that states the remaining requests and the time until the reset. underWay is the number of other requests
// that have no answer yet.
func (q *Quota) Note(limit, remaining int, reset time.Duration, underWay int, now time.Time) {
	if !now.Before(q.Reset) || limit != q.Limit || remaining > q.lowest+max(underWay, limit/2) {
		*q = Quota{Limit: limit, Window: q.Window, Reset: now.Add(reset), highest: remaining, lowest: remaining}
	}
	q.highest, q.lowest, q.answers = max(q.highest, remaining), min(q.lowest, remaining), q.answers+1
	q.Window = max(q.Window, reset)
}

// Left returns the requests that remain. It is negative if the site has served more than it has stated.
func (q *Quota) Left(now time.Time) int {
	if !now.Before(q.Reset) {
		return q.Limit
	}
	return min(q.lowest, q.highest+1-q.answers)
}

// Interval returns the time from a request to the next one. It is 0 for the first half of the quota, so that a short job is quick.
// The rest is spread, so that no request waits for long. underWay includes the request, unless that has its answer.
func (q *Quota) Interval(underWay int, now time.Time) time.Duration {
	left, until := q.Left(now)-underWay, q.Reset.Sub(now)
	if until <= 0 {
		until = q.Window
	}
	switch {
	case q.Limit == 0, left > q.Limit/2:
		return 0
	case left <= 0:
		return until
	}
	return time.Duration(spread * float64(until) / float64(left+1))
}
