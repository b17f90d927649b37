package page

import (
	"fmt"

	"github.com/proxyfleet/fleet/traffic"
)

// chart shows the last hour, with a column for each minute.
type chart struct {
	Columns []column
	// Top and TopWait label the two scales.
	Top, TopWait string
}

// column has heights in percent. Those of the requests are stacked: each includes the previous ones.
type column struct {
	Pages, Refused, Unserved string
	Wait                     string
	Text                     string
}

func chartOf(minutes []traffic.Counts) chart {
	top, topWait := int64(10), int64(1000) // so that little looks little
	for _, m := range minutes {
		top, topWait = max(top, m.Requests+m.Retries), max(topWait, meanWait(m))
	}
	top, topWait = roundUp(top), roundUp(topWait)
	c := chart{Top: grouped(top), TopWait: grouped(topWait/1000) + " s"}
	height := func(n, top int64) string { return percent(float64(n) / float64(top)) }
	for i, m := range minutes {
		c.Columns = append(c.Columns, column{
			Pages: height(m.Successes, top), Refused: height(m.Attempts(), top), Unserved: height(m.Attempts()+m.Unserved, top),
			Wait: height(meanWait(m), topWait),
			Text: fmt.Sprintf("%d min ago: %s answered, %s refused or failed, %s without a proxy, %s ms of mean wait", len(minutes)-1-i,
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
