// Package proxylist parses the lists of proxies that vendors hand out: one proxy per line, or CSV with a header.
//
// No error quotes the list, because any part of a misread line may be a password.
package proxylist

import (
	"errors"
	"fmt"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/proxyfleet/fleet/proxy"
)

// maxLine is the limit of a line in bytes.
const maxLine = 4096

// Entry is one proxy of a list. It holds the credentials as plain strings and must not be printed.
type Entry struct {
	Endpoint           proxy.Endpoint
	Username, Password string
	// Attributes may be shared with other entries.
	Attributes map[string]string
	// MaxLeases is 0, and Rotating is nil, unless the line has a value.
	MaxLeases int32
	Rotating  *bool
}

// Line is a line that should hold an entry. It must not be printed.
type Line struct {
	// Number counts from 1.
	Number int
	text   string
	table  *table // of the latest header, or nil
}

// Lines yields each line that is not empty, a comment or a header. Lines end with LF.
func Lines(text string) iter.Seq[Line] {
	return func(yield func(Line) bool) {
		var l Line
		for l.text = range strings.SplitSeq(text, "\n") {
			if l.Number++; isComment(l.text) {
				continue
			}
			if t := parseHeader(l.text); t != nil {
				l.table = t
			} else if !yield(l) {
				return
			}
		}
	}
}

// AppendSource appends the text that determines the entry: the line and its header.
func (l Line) AppendSource(b []byte) []byte {
	b = append(b, l.text...)
	if l.table != nil {
		b = append(append(b, '\n'), l.table.header...)
	}
	return b
}

// Entry parses the line. An entry without a scheme gets the given one. Calls for one list must not run concurrently.
func (l Line) Entry(scheme proxy.Scheme) (Entry, error) {
	f, err := l.fields()
	if err != nil {
		return Entry{}, err
	}
	return f.entry(scheme)
}

func (l Line) fields() (fields, error) {
	switch {
	case len(l.text) > maxLine:
		return fields{}, fmt.Errorf("is longer than %d bytes: write one proxy per line", maxLine)
	case !utf8.ValidString(l.text):
		return fields{}, errors.New("is not UTF-8 (it may be Latin-1 or Windows-1252): save the file as UTF-8")
	case l.table != nil && l.table.width > 1:
		return l.table.parseRow(l.text)
	}
	return parseLine(l.text)
}

// isComment reports whether a line is a comment, is empty, or is the line by which Excel names the separator.
func isComment(line string) bool {
	line = strings.TrimLeft(trim(line), `"`)
	return strings.Trim(line, separators+`" `) == "" || line[0] == '#' && !isNumberedHeader(line) ||
		strings.HasPrefix(line, "//") || strings.HasPrefix(line, "sep=")
}

// trim removes blanks, and the invisible characters that copying from a web page adds.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r > unicode.MaxASCII && unicode.Is(unicode.Cf, r) })
}
