package pool

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// A window lasts between these times, and until it has windowPages pages, and pagesPerAddress for each address.
	minWindow, maxWindow         = 15 * time.Second, 10 * time.Minute
	windowPages, pagesPerAddress = 20, 5
	// A learned pace begins slowly, so a reading goes on for up to maxWindows while each has rising times the pages of the last.
	maxWindows, rising = 6, 1.1
	// limitedAfter is for how many passes clients must have waited, on balance, until the pool counts as limited.
	limitedAfter = 10
)

// paceSample is what one pass sees of the clients that wait for a pace.
type paceSample struct {
	at      time.Time
	waiting map[string]int   // by target
	pages   map[string]int64 // by target, from some earlier time on
	working int              // leases
	members int              // that are Ready
	coming  int              // members on their way to Ready
	others  int              // healthy proxies outside the pool that the clients can use
}

// starved reports whether so many clients wait that more pages would be worth another member.
func (s paceSample) starved() bool {
	waiting := sum(s.waiting)
	return waiting > 0 && 8*waiting >= s.working
}

// reading is the pages of a pool of one size.
type reading struct {
	at              time.Time
	members, others int
	rates           map[string]float64 // pages per second, by target
	waiting         map[string]int     // the sum of the samples, by target
	starved         bool               // clients have waited throughout
}

func (r reading) addresses() int      { return max(1, r.members+r.others) }
func (r reading) total() float64      { return sum(r.rates) }
func (r reading) perAddress() float64 { return r.total() / float64(r.addresses()) }

// gainOver returns the factor by which the pages exceed those of another reading: for all targets that clients wait for, or for one
// with many of the clients, whichever is more. Targets that only one of the readings knows do not count.
func (r reading) gainOver(base reading) (gain float64) {
	var before, after float64
	all := sum(base.waiting)
	for target, waiting := range base.waiting {
		from, to := base.rates[target], r.rates[target]
		if from == 0 || r.waiting[target] == 0 && to == 0 {
			continue
		}
		if before, after = before+from, after+to; 5*waiting >= all {
			gain = max(gain, to/from)
		}
	}
	if before == 0 {
		return 0
	}
	return max(gain, after/before)
}

// paceMeter turns samples into readings.
type paceMeter struct {
	pressure int    // rises in each starved sample, and falls in each other
	limited  bool   // pressure has reached limitedAfter, and not 0 since
	target   string // with the most waiting clients, in the last starved sample
	others   int    // of that sample

	window   window
	previous window // of the same reading
	windows  int    // that the reading has had

	booting window  // the starved samples in a row while members are on their way
	glimpse reading // of the last such window; too short for a step up, but a sign that those members bring nothing
}

// window is a series of samples.
type window struct {
	first, last      paceSample
	pages            map[string]float64
	waiting          map[string]int
	samples, starved int
}

// add takes a sample, and reports whether it completes a reading.
func (m *paceMeter) add(s paceSample) (_ reading, done bool) {
	m.press(s)
	m.watchBoot(s)
	w := &m.window
	resized := 8*max(s.members-w.first.members, w.first.members-s.members) > w.first.members
	if w.pages == nil || resized || m.limited && 8*s.coming > s.members {
		m.begin(s, 0)
		return reading{}, false
	}
	switch w.add(s); {
	case w.length() < minWindow:
	case 4*w.starved < 3*w.samples:
		return m.end(s, false, *w), true
	case !w.full():
	case m.windows == 0 || m.windows+1 < maxWindows && w.rate() > rising*m.previous.rate():
		m.previous = *w
		m.begin(s, m.windows+1)
	default:
		return m.end(s, true, m.previous, *w), true
	}
	return reading{}, false
}

func (m *paceMeter) press(s paceSample) {
	if s.starved() {
		m.pressure, m.others = min(m.pressure+1, 2*limitedAfter), s.others
		if busiest := slices.MaxFunc(slices.Sorted(maps.Keys(s.waiting)), func(a, b string) int {
			return cmp.Compare(s.waiting[a], s.waiting[b])
		}); !m.limited || s.waiting[m.target] == 0 { // each change is a write of the status
			m.target = busiest
		}
	} else {
		m.pressure = max(m.pressure-1, 0)
	}
	m.limited = m.pressure >= limitedAfter || m.limited && m.pressure > 0
}

// watchBoot measures the members that are Ready first. A queue of requests may have bought the others before any pace was known.
func (m *paceMeter) watchBoot(s paceSample) {
	switch w := &m.booting; {
	case s.coming == 0, !s.starved():
		*w = window{}
	case w.pages == nil, s.members != w.first.members:
		*w = newWindow(s)
	default:
		if w.add(s); w.length() >= minWindow && sum(w.pages) >= pagesPerAddress*float64(s.members+s.others) {
			m.glimpse = m.read(s, true, *w)
		}
	}
}

func newWindow(s paceSample) window {
	return window{first: s, last: s, pages: map[string]float64{}, waiting: map[string]int{}}
}

// begin begins a window, after some others of the same reading.
func (m *paceMeter) begin(s paceSample, windows int) { m.window, m.windows = newWindow(s), windows }

// end returns the reading of some windows, and begins the next.
func (m *paceMeter) end(s paceSample, starved bool, windows ...window) reading {
	m.begin(s, 0)
	return m.read(s, starved, windows...)
}

func (m *paceMeter) read(s paceSample, starved bool, windows ...window) reading {
	r := reading{at: s.at, members: s.members, others: m.others, starved: starved, rates: map[string]float64{}, waiting: map[string]int{}}
	length := s.at.Sub(windows[0].first.at).Seconds()
	for _, w := range windows {
		for target, pages := range w.pages {
			r.rates[target] += pages / length
		}
		for target, n := range w.waiting {
			r.waiting[target] += n
		}
	}
	return r
}

func (w *window) add(s paceSample) {
	for target, pages := range s.pages {
		if before, known := w.last.pages[target]; known {
			w.pages[target] += float64(pages - before)
		}
	}
	for target, n := range s.waiting {
		w.waiting[target] += n
	}
	if w.last, w.samples = s, w.samples+1; s.starved() {
		w.starved++
	}
}

func (w *window) length() time.Duration { return w.last.at.Sub(w.first.at) }
func (w *window) rate() float64         { return sum(w.pages) / w.length().Seconds() }

func (w *window) full() bool {
	return w.length() >= maxWindow || sum(w.pages) >= float64(max(windowPages, pagesPerAddress*(w.last.members+w.last.others)))
}

func sum[N int | float64](byTarget map[string]N) (all N) {
	for _, n := range byTarget {
		all += n
	}
	return all
}
