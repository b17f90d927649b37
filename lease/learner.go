package lease

import (
	"math"
	"time"
)

const (
	// The search begins at firstInterval, and halves it in each searchTime until the site refuses again.
	firstInterval = time.Second
	searchTime    = 5 * time.Second
	// maxInterval is the slowest pace that is learned.
	maxInterval = 5 * time.Minute
	// A refusal lengthens the interval by a factor between these.
	minSlowdown, maxSlowdown = 1.1, 4
	// The time to return to the edge is patience times as long as the site has accepted the last approach.
	patience               = 4
	minHorizon, maxHorizon = 30 * time.Second, time.Hour
	// settleTime is how long further refusals may still be due to the pace before a slowdown.
	settleTime = 5 * time.Second
)

// learner estimates the interval that a site allows each address. Its methods are pure.
//
// After a refusal, the interval follows a cubic curve, as the window of TCP does (RFC 9438): it leaves a safe start quickly, stays
// long before the edge at which the site refused, and passes that ever faster if the limit has gone.
type learner struct {
	start    time.Duration
	edge     time.Duration // 0 until it is found
	horizon  time.Duration // the progress at which the interval is the edge
	progress time.Duration // of successful crawling since the start
}

// newLearner returns the estimate after a first refusal, given the configured interval.
func newLearner(configured time.Duration) learner {
	if configured == 0 {
		return learner{start: firstInterval}
	}
	return learner{start: scale(configured, 1.5), edge: configured, horizon: minHorizon}
}

func (l learner) interval() time.Duration {
	if l.edge == 0 {
		return scale(l.start, math.Exp2(-ratio(l.progress, searchTime)))
	}
	left := 1 - ratio(l.progress, l.horizon)
	return scale(l.edge, math.Pow(ratio(l.start, l.edge), left*left*left))
}

// served returns the estimate after a page, given the time since the previous one. A pause of the crawl is no progress.
func (l learner) served(after time.Duration) learner {
	l.progress += min(after, 2*l.interval())
	return l
}

// refused returns the estimate after a refusal. sustained is the mean interval that the site has accepted from one address since
// the previous refusal. It is the better guess for a site that allows bursts, and so refuses long after the pace was too fast.
func (l learner) refused(sustained time.Duration) learner {
	at := l.interval()
	start := min(max(sustained, scale(at, minSlowdown)), max(maxSlowdown*at, firstInterval), maxInterval)
	if l.edge > 0 && l.progress < settleTime {
		at = l.edge
	}
	return learner{
		start:   start,
		edge:    min(max(at, start/maxSlowdown), scale(start, 1/minSlowdown)),
		horizon: min(max(patience*l.progress, l.horizon/2, minHorizon, 20*start), maxHorizon),
	}
}

// refusedByAll returns the estimate after the site has refused many addresses in a row. That says nothing about the edge.
func (l learner) refusedByAll() learner {
	return learner{start: max(l.start, min(2*l.interval(), maxInterval)), edge: l.edge, horizon: max(l.horizon/2, minHorizon)}
}

func scale(d time.Duration, by float64) time.Duration { return time.Duration(float64(d) * by) }
func ratio(a, b time.Duration) float64                { return float64(a) / float64(b) }
