package remote

import (
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

// screen describes where a table is printed. The zero value is a file or a pipe.
type screen struct {
	terminal bool
	colours  bool
	width    int // 0 is unlimited
}

func screenOf(w io.Writer) screen {
	file, ok := w.(*os.File)
	if !ok {
		return screen{}
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil {
		return screen{}
	}
	return screen{terminal: true, colours: os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb", width: width}
}

// gap is the number of spaces between columns.
const gap = 3

// table aligns rows. It keeps its widths, so that later rows line up with earlier ones.
type table struct {
	screen
	header []string
	widths []int    // nil until the header is printed
	hidden []string // titles of the columns that the screen has no room for
}

// print prints rows, which have a cell for each column. The first call prints the header too.
func (t *table) print(w io.Writer, rows [][]string) error {
	first := t.widths == nil
	if first {
		t.widths = make([]int, len(t.header))
		rows = append([][]string{t.header}, rows...)
	}
	for _, cells := range rows {
		for i, cell := range cells {
			t.widths[i] = max(t.widths[i], utf8.RuneCountInString(cell))
		}
	}
	if first {
		t.hide()
	}
	t.fit()
	var text strings.Builder
	for _, cells := range rows {
		text.WriteString(t.line(cells) + "\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// staysWhole reports whether a column is never cut. Other commands take these words.
func staysWhole(title string) bool {
	return slices.Contains([]string{"NAME", "ID", "PHASE", "PROXY"}, title)
}

func (t *table) shows(title string) bool { return !slices.Contains(t.hidden, title) }

// total returns the width of the table if its columns are cut to limit.
func (t *table) total(limit int) int {
	total := -gap
	for i, title := range t.header {
		if staysWhole(title) {
			total += t.widths[i] + gap
		} else if t.shows(title) {
			total += min(t.widths[i], limit) + gap
		}
	}
	return total
}

// hide leaves out minor columns, so that the others stay readable on a narrow screen.
func (t *table) hide() {
	const readable = 24
	for _, title := range []string{"SLOWED", "REFUSED AT", "SIGNS", "GRANTED", "LAST CHECK", "LATENCY", "ADDRESS", "LEASES", "REPORTED", "IN A ROW",
		"EXIT", "REPORT"} {
		if t.width > 0 && t.total(readable) > t.width {
			t.hidden = append(t.hidden, title)
		}
	}
}

// fit narrows the widest columns until the table fits the screen.
func (t *table) fit() {
	for total := t.total(slices.Max(t.widths)); t.width > 0 && total > t.width; total-- {
		column, widest := 0, 0
		for i, title := range t.header {
			if !staysWhole(title) && t.shows(title) && t.widths[i] > max(widest, len(title)) {
				column, widest = i, t.widths[i]
			}
		}
		if widest == 0 {
			return
		}
		t.widths[column]--
	}
}

func (t *table) line(cells []string) string {
	var line strings.Builder
	for i, cell := range cells {
		if !t.shows(t.header[i]) {
			continue
		}
		text := []rune(cli.Printable(cell))
		if len(text) > t.widths[i] {
			text = append(text[:t.widths[i]-1], '…')
		}
		if title := t.header[i]; t.colours && cell != title && (title == "PHASE" || title == "READY") {
			line.WriteString(colourOf(cell) + string(text) + reset)
		} else {
			line.WriteString(string(text))
		}
		line.WriteString(strings.Repeat(" ", t.widths[i]-len(text)+gap))
	}
	return strings.TrimRight(line.String(), " ")
}

// The escape sequences of colours.
const (
	red    = "\x1b[31m"
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
	reset  = "\x1b[0m"
)

func colourOf(status string) string {
	switch status {
	case "Ready", "True":
		return green
	case "Unhealthy", "Failed", "False":
		return red
	}
	return yellow
}
