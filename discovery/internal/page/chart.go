package page

import (
	"fmt"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/traffic"
)

// chart shows the recent requests, with a column for each step of time.
type chart struct {
	Columns []column
	// Top and TopWait label the two scales.
	Top, TopWait string
	// Window is the time that it covers, Half the half of that, and Step the time of a column.
	Window, Half, Step string
	// Width is that of all columns.
	Width string
}

// column has heights in percent. Those of the requests are stacked: each includes the previous ones.
type column struct {
	Pages, Refused, Unserved string
	Wait                     string
	Text                     string
}

// fitted returns the shortest series that has all requests of the last hour, and the time of each element.
func fitted(s traffic.Summary) (series []traffic.Counts, step time.Duration) {
	hour := sum(s.Minutes[:]).Requests
	for _, w := range []struct {
		from          []traffic.Counts
		unit          time.Duration
		columns, each int
	}{
		{s.Moments, traffic.Moment, 30, 1}, {s.Moments, traffic.Moment, 60, 1}, {s.Moments, traffic.Moment, 60, 2}, {s.Moments, traffic.Moment, 60, 5},
		{s.Minutes[:], time.Minute, 30, 1},
	} {
		if last := w.from[len(w.from)-w.columns*w.each:]; sum(last).Requests >= hour {
			return showEach(slices.Collect(slices.Chunk(last, w.each)), sum), w.unit * time.Duration(w.each)
		}
	}
	return s.Minutes[:], time.Minute
}

// chartOfTarget returns nil if the target had no requests in the last hour.
func chartOfTarget(h traffic.History) *chart {
	series := h.Series
	if sum(series) == (traffic.Counts{}) {
		return nil
	}
	if half := len(series) / 2; sum(series[:half]) == (traffic.Counts{}) {
		series = series[half:]
	}
	return new(chartOf(series, h.Step))
}

// exact formats a multiple of a second.
func exact(d time.Duration) string {
	switch {
	case d == time.Hour:
		return "1 h"
	case d > 0 && d%time.Minute == 0:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d > 2*time.Minute:
		return fmt.Sprintf("%d min %d s", d/time.Minute, d%time.Minute/time.Second)
	}
	return fmt.Sprintf("%d s", d/time.Second)
}

func chartOf(series []traffic.Counts, step time.Duration) chart {
	top, topWait := int64(10), int64(1000) // so that little looks little
	for _, m := range series {
		top, topWait = max(top, m.Requests+m.Retries), max(topWait, meanWait(m))
	}
	top, topWait = roundUp(top), roundUp(topWait)
	window := time.Duration(len(series)) * step
	c := chart{
		Top: grouped(top), TopWait: grouped(topWait/1000) + " s", Window: exact(window), Half: exact(window / 2), Step: exact(step),
		Width: fmt.Sprint(len(series)-1, ".8"),
	}
	height := func(n, top int64) string { return percent(float64(n) / float64(top)) }
	for i, m := range series {
		c.Columns = append(c.Columns, column{
			Pages: height(m.Successes, top), Refused: height(m.Attempts(), top), Unserved: height(m.Attempts()+m.Unserved, top),
			Wait: height(meanWait(m), topWait),
			Text: fmt.Sprintf("%s ago: %s answered, %s refused or failed, %s without a proxy, %s ms of mean wait", exact(time.Duration(len(series)-1-i)*step),
				grouped(m.Successes), grouped(m.Attempts()-m.Successes), grouped(m.Unserved), grouped(meanWait(m))),
		})
	}
	return c
}

// meanWait returns the milliseconds that a request has waited.
func meanWait(c traffic.Counts) int64 { return c.WaitMillis / max(c.Requests, 1) }

// roundUp rounds up to one significant digit.
func roundUp(n int64) int64 {
	unit := int64(1)
	for n/unit >= 10 {
		unit *= 10
	}
	return (n + unit - 1) / unit * unit
}
