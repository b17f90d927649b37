package summary

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/internal/text/message"
)

const (
	gap = 3 // blanks between columns
	// minNameWidth is how far the names of sites are cut before columns move to a further table.
	minNameWidth = 24
)

// cells is a column with its title in front.
type cells []string

func (c cells) width() (width int) {
	for _, cell := range c {
		width = max(width, utf8.RuneCountInString(cell))
	}
	return width
}

// printTable prints columns beside the names, within [cli.Width]. Those without room follow in a further table.
func printTable(w io.Writer, names cells, columns []cells) {
	room, n := cli.Width, 0
	for ; n < len(columns); n++ {
		left := room - gap - columns[n].width()
		if n > 0 && left < min(names.width(), minNameWidth) {
			break
		}
		room = left
	}
	shown := append([]cells{slices.Clone(names)}, columns[:n]...)
	for i, name := range names {
		shown[0][i] = message.Clip(name, room)
	}
	for i := range names {
		var line strings.Builder
		for _, c := range shown {
			fmt.Fprintf(&line, "%-*s", c.width()+gap, c[i])
		}
		fmt.Fprintln(w, strings.TrimRight(line.String(), " "))
	}
	if n < len(columns) {
		fmt.Fprintln(w)
		printTable(w, names, columns[n:])
	}
}
