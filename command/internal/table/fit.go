package table

import (
	"math"
	"slices"
)

const (
	// readable is the width of prose for which minor columns are dropped.
	readable = 24
	// longName is the width of names for which they are, so that one very long name does not empty the table.
	longName = 44
	// narrowest is the width below which no column shrinks.
	narrowest = 12
)

type column struct {
	index  int
	title  string
	width  int
	prose  bool
	filled bool // a cell has a value
}

func measure(columns []column, rows [][]string) {
	for _, cells := range rows {
		for i, cell := range cells {
			c := &columns[i]
			c.width = max(c.width, length(cell))
			c.filled = c.filled || (cell != "" && cell != "-")
		}
	}
}

func filled(columns []column) []column {
	return slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return !c.filled })
}

// total returns the width of a table whose prose and other columns are limited.
func total(columns []column, prose, other int) int {
	sum := -Gap
	for _, c := range columns {
		if c.prose {
			sum += min(c.width, prose) + Gap
		} else {
			sum += min(c.width, other) + Gap
		}
	}
	return sum
}

// fit returns the columns to show within a width, which is 0 for no limit.
func fit(all []column, minor []string, width int) []column {
	if width == 0 || total(all, width, width) <= width {
		return slices.Clone(all)
	}
	dropped := map[string]bool{}
	shown := func() []column {
		return slices.DeleteFunc(filled(all), func(c column) bool { return dropped[c.title] })
	}
	for _, title := range minor {
		dropped[title] = true
	}
	for _, title := range slices.Backward(minor) {
		dropped[title] = false
		dropped[title] = total(shown(), readable, longName) > width
	}
	columns := shown()
	narrow(columns, width)
	return columns
}

// narrow shrinks columns until they fit. Names move the rest of their row to another line, so prose gives way first.
func narrow(columns []column, width int) {
	shrink(columns, width, true, readable)
	shrink(columns, width, false, longName)
	shrink(columns, width, true, 2*readable/3)
	shrink(columns, width, false, narrowest)
}

// shrink narrows the widest columns of one kind, down to floor.
func shrink(columns []column, width int, prose bool, floor int) {
	for range total(columns, math.MaxInt, math.MaxInt) - width {
		var widest *column
		for i, c := range columns {
			canYield := c.prose || i < len(columns)-1 // nothing follows the last cell
			if c.prose == prose && canYield && c.width > floor && (widest == nil || c.width > widest.width) {
				widest = &columns[i]
			}
		}
		if widest == nil {
			return
		}
		widest.width--
	}
}
