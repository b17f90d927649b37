package traffic

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// bytesPerWeight is how many bytes make a row as busy as one request does.
const bytesPerWeight = 64 << 10

// Row has the counts of one proxy, client or target.
type Row struct {
	Name string
	// Total is since the row was made, and Recent since [Summary.RecentSince].
	Total, Recent Counts
}

// table keeps the busiest rows, by the Space-Saving algorithm with evictions in batches. A new row begins with the weight of
// the last evicted one, so that it can displace rows that were busy long ago.
type table struct {
	limit int
	rows  map[string]*row
	floor int64
}

type row struct {
	name                     string
	weight                   int64
	period                   int64 // of current
	total, current, previous Counts
	history                  *history // only of a target
}

func newTable(limit int) table { return table{limit: limit, rows: map[string]*row{}} }

func (t *table) add(name string, c Counts, period int64) {
	if len(t.rows) >= t.limit && t.rows[name] == nil {
		t.evict(period)
	}
	r := t.row(name).at(period)
	r.total, r.current = r.total.Plus(c), r.current.Plus(c)
	r.weight += max(1, c.Requests+(c.Sent+c.Received)/bytesPerWeight)
}

func (t *table) row(name string) *row {
	r := t.rows[name]
	if r == nil {
		r = &row{name: strings.Clone(name), weight: t.floor} // the name may be part of a long URL
		t.rows[r.name] = r
	}
	return r
}

// evict moves the lighter half of the rows into [Other].
func (t *table) evict(period int64) {
	other := t.row(Other).at(period)
	all := slices.SortedFunc(maps.Values(t.rows), func(a, b *row) int { return cmp.Compare(a.weight, b.weight) })
	for _, r := range all[:len(all)/2] {
		if r.at(period) != other {
			other.total, other.current, other.previous = other.total.Plus(r.total), other.current.Plus(r.current), other.previous.Plus(r.previous)
			t.floor = r.weight
			delete(t.rows, r.name)
		}
	}
}

// at advances the row to a period.
func (r *row) at(period int64) *row {
	switch period - r.period {
	case 0:
	case 1:
		r.current, r.previous = Counts{}, r.current
	default:
		r.current, r.previous = Counts{}, Counts{}
	}
	r.period = period
	return r
}

func (r *row) show(period int64) Row {
	r.at(period)
	return Row{r.name, r.total, r.current.Plus(r.previous)}
}

// list returns the rows, sorted by name.
func (t *table) list(period int64) []Row {
	rows := make([]Row, 0, len(t.rows))
	for _, name := range slices.Sorted(maps.Keys(t.rows)) {
		rows = append(rows, t.rows[name].show(period))
	}
	return rows
}
