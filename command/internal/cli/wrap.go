package cli

import (
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

// Width is the number of columns that help, findings and the table of a run fit into.
const Width = 80

// Columns returns the width of the terminal that w writes to, or 0 for any other writer.
func Columns(w io.Writer) int {
	switch w := w.(type) {
	case interface{ Columns() int }:
		return w.Columns()
	case *os.File:
		if columns, _, err := term.GetSize(int(w.Fd())); err == nil && columns > 0 {
			return columns
		} else if err == nil { // as in a container that has not been told the size
			return Width
		}
	}
	return 0
}

// word matches a word, in which text in quotes may have blanks.
var word = regexp.MustCompile(`(?:"[^"]*"|\B'[^']*'|\S)+`)

// wrap breaks text into lines of at most width characters. A longer word stays whole. So does text in quotes that fits a line,
// because it is often a command to copy.
func wrap(text string, width int) (lines []string) {
	var line string
	for _, quoted := range word.FindAllString(text, -1) {
		words := []string{quoted}
		if length(quoted) > width {
			words = strings.Fields(quoted)
		}
		for _, w := range words {
			switch {
			case line == "":
				line = w
			case length(line)+1+length(w) <= width:
				line += " " + w
			default:
				lines, line = append(lines, line), w
			}
		}
	}
	return append(lines, line)
}

// Hang returns head and text as lines of at most width characters, with text indented as far as head reaches.
func Hang(head, text string, width int) string {
	if length(head+text) <= width {
		return head + text
	}
	return head + strings.Join(wrap(text, width-length(head)), "\n"+strings.Repeat(" ", length(head)))
}

func length(text string) int { return utf8.RuneCountInString(text) }
