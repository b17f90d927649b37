// Package table prints the tables of all commands, and fits them to a terminal.
//
// A table that is too wide loses its empty columns, then its minor ones, and then the ends of its prose. Names and numbers are
// never cut: the rest of the row moves to the next line instead.
package table

import (
	"cmp"
	"io"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

// Gap is the number of spaces between columns.
const Gap = 3

// Layout names the columns of a table by their titles.
type Layout struct {
	Header []string
	// Minor columns are dropped in this order until the table fits.
	Minor []string
	// Prose columns may be shortened.
	Prose []string
	// Status is the column that has colors, if any.
	Status string
	// Wrap continues the last column on further lines instead of shortening it.
	Wrap bool
}

// Table aligns rows. It remembers its widths, so that later rows line up with earlier ones.
type Table struct {
	Screen
	Layout
	columns []column
	shown   []column // by the last call of Print
}

// Print prints rows, which have a cell for each column. It prints the header first, and again whenever other columns are shown.
func (t *Table) Print(w io.Writer, rows [][]string) error {
	if t.columns == nil {
		for i, title := range t.Header {
			t.columns = append(t.columns, column{index: i, title: title, width: length(title), prose: slices.Contains(t.Prose, title)})
		}
	}
	measure(t.columns, rows)
	before := t.shown
	t.shown = fit(t.columns, t.Minor, t.Width)
	if !slices.EqualFunc(before, t.shown, func(a, b column) bool { return a.index == b.index }) {
		rows = append([][]string{t.Header}, rows...)
	}
	var text strings.Builder
	for _, cells := range rows {
		text.WriteString(t.line(cells, 0))
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// Omits reports whether the last call of Print has dropped a column that has values.
func (t *Table) Omits() bool { return len(filled(t.shown)) < len(filled(t.columns)) }

// Details formats indented rows of equal length without a header. It drops nothing, and wraps the last column.
func (s Screen) Details(indent int, rows [][]string) string {
	if len(rows) == 0 {
		return ""
	}
	t := Table{Screen: s, Layout: Layout{Wrap: true}}
	for i := range rows[0] {
		t.shown = append(t.shown, column{index: i, prose: i == len(rows[0])-1})
	}
	measure(t.shown, rows)
	if s.Width > 0 {
		narrow(t.shown, s.Width-indent)
	}
	var text strings.Builder
	for _, cells := range rows {
		text.WriteString(t.line(cells, indent))
	}
	return text.String()
}

// Paragraph formats a head and a text, which wraps beside the head.
func (s Screen) Paragraph(head, text string) string {
	return cli.Hang(cli.Printable(head), cli.Printable(text), cmp.Or(s.Width, math.MaxInt)) + "\n"
}

func (t *Table) line(cells []string, indent int) string {
	var line strings.Builder
	line.WriteString(spaces(indent))
	for i, c := range t.shown {
		text := cli.Printable(cells[c.index])
		switch {
		case length(text) <= c.width, !c.prose:
		case t.Wrap && i == len(t.shown)-1:
			text = cli.Hang(spaces(indent), text, indent+c.width)[indent:]
		default:
			text = shorten(text, c.width)
		}
		line.WriteString(t.colored(c, text))
		indent += c.width + Gap
		if length(text) > c.width {
			line.WriteString("\n" + spaces(indent))
		} else {
			line.WriteString(spaces(c.width - length(text) + Gap))
		}
	}
	return strings.TrimRight(line.String(), " \n") + "\n"
}

func (t *Table) colored(c column, text string) string {
	if !t.Colors || t.Status == "" || c.title != t.Status || text == c.title {
		return text
	}
	return colorOf(text) + text + reset
}

// shorten cuts prose after a word, so that no number or address in it loses its end. It cuts a long first word before any digit.
func shorten(text string, width int) string {
	kept := []rune(text)[:width]
	if end := strings.LastIndexAny(string(kept), " ,"); end > 0 {
		return text[:end] + "…"
	}
	word := string(kept[:width-1])
	if digit := strings.IndexFunc(word, unicode.IsDigit); digit >= 0 {
		word = word[:digit]
	}
	return word + "…"
}

func length(text string) int { return utf8.RuneCountInString(text) }
func spaces(n int) string    { return strings.Repeat(" ", n) }
