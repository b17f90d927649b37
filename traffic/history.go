package traffic

import (
	"cmp"
	"slices"
	"time"
)

const (
	// historySteps is the length of [History.Series].
	historySteps = 60
	// maxAnswers bounds the pairs of status and result of one target.
	maxAnswers = 24
)

// History is what a ledger knows about one target.
type History struct {
	// Since is when the target got its row. Total and Answers count from then.
	Since time.Time
	Total Counts
	// Series has the requests of up to an hour, oldest first, and ends now. Each element covers Step, which grows from [Moment] to
	// a minute with the age of the crawl. Only Requests, Successes, Unserved, Retries and WaitMillis are set.
	Series []Counts
	Step   time.Duration
	// Answers counts the attempts that got a status, sorted by that. Only Status, Result and Count are set. Beyond 24 kinds, the
	// further ones are summed up under the status 0.
	Answers []Observation
}

// history is the stored form of [History]. It has only the steps with requests, since most targets of a broad crawl have few.
type history struct {
	began   time.Duration // like all times here, since the ledger was made
	step    time.Duration
	columns []column
	answers []answer
	others  int64 // the answers beyond maxAnswers
}

type column struct {
	start                                              time.Duration
	requests, successes, unserved, retries, waitMillis int64
}

type answer struct {
	status int
	result Result
	count  int64
}

func (h *history) add(c Counts, now time.Duration) {
	if c.Requests == 0 && c.Retries == 0 {
		return
	}
	h.advance(now)
	h.append(column{now, c.Requests, c.Successes, c.Unserved, c.Retries, c.WaitMillis})
}

// append adds counts to the last column, or to a new one if they belong to a later step.
func (h *history) append(c column) {
	c.start = c.start.Truncate(h.step)
	if len(h.columns) == 0 || h.columns[len(h.columns)-1].start != c.start {
		h.columns = append(h.columns, c)
		return
	}
	last := &h.columns[len(h.columns)-1]
	*last = column{
		c.start, last.requests + c.requests, last.successes + c.successes, last.unserved + c.unserved, last.retries + c.retries,
		last.waitMillis + c.waitMillis,
	}
}

// advance forgets the columns before the last hour, and widens the others until they fit into a series that ends now.
func (h *history) advance(now time.Duration) {
	for len(h.columns) > 0 && h.columns[0].start < firstStart(now, time.Minute) {
		h.columns = slices.Delete(h.columns, 0, 1)
	}
	if len(h.columns) == 0 {
		h.step = Moment
		return
	}
	for _, wider := range [...]time.Duration{10 * time.Second, 30 * time.Second, time.Minute} { // each is a multiple of the last
		if wider > h.step && h.columns[0].start < firstStart(now, h.step) {
			h.widen(wider)
		}
	}
}

// firstStart returns the beginning of a series that ends now.
func firstStart(now, step time.Duration) time.Duration {
	return now.Truncate(step) - (historySteps-1)*step
}

func (h *history) widen(step time.Duration) {
	narrow := h.columns
	h.step = step
	h.columns = nil
	for _, c := range narrow {
		h.append(c)
	}
}

func (h *history) observe(o Observation) {
	// The constants stand in for the text of the batch, whose length is not bounded.
	results := [...]Result{OK, Forbidden, RateLimited, SiteError}
	known := slices.Index(results[:], o.Result)
	if o.Status == 0 || known < 0 {
		return
	}
	switch i := slices.IndexFunc(h.answers, func(a answer) bool { return a.status == o.Status && a.result == o.Result }); {
	case i >= 0:
		h.answers[i].count += o.Count
	case len(h.answers) < maxAnswers:
		h.answers = append(h.answers, answer{o.Status, results[known], o.Count})
	default:
		h.others += o.Count
	}
}

func (h *history) series(now time.Duration) []Counts {
	h.advance(now)
	series := make([]Counts, historySteps)
	for _, c := range h.columns {
		series[(c.start-firstStart(now, h.step))/h.step] = Counts{
			Requests: c.requests, Successes: c.successes, Unserved: c.unserved, Retries: c.retries, WaitMillis: c.waitMillis,
		}
	}
	return series
}

func (h *history) observations() (all []Observation) {
	for _, a := range h.answers {
		all = append(all, Observation{Status: a.status, Result: a.result, Count: a.count})
	}
	slices.SortFunc(all, func(a, b Observation) int {
		return cmp.Or(cmp.Compare(a.Status, b.Status), cmp.Compare(b.Count, a.Count))
	})
	if h.others > 0 {
		all = append(all, Observation{Count: h.others})
	}
	return all
}

// Target returns the history of a target. It is zero if the target has no row of its own.
func (l *Ledger) Target(name string) History {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.targets.rows[name]
	if r == nil || r.history == nil {
		return History{}
	}
	series := r.history.series(time.Since(l.since))
	return History{Since: l.since.Add(r.history.began), Total: r.total, Series: series, Step: r.history.step, Answers: r.history.observations()}
}

// addHistory adds a batch to the histories of the targets that have a row.
func (l *Ledger) addHistory(b Batch) {
	now := time.Since(l.since)
	for _, e := range b.Entries {
		r := l.targets.rows[e.Target]
		if r == nil || e.Target == Other {
			continue
		}
		if r.history == nil {
			r.history = &history{began: now}
		}
		r.history.add(e.Counts, now)
	}
	for _, o := range b.Observations {
		if r := l.targets.rows[o.Target]; r != nil && r.history != nil {
			r.history.observe(o)
		}
	}
}
