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
	// Line counts from 1.
	Line               int
	Endpoint           proxy.Endpoint
	Username, Password string
	// Attributes may be shared with other entries.
	Attributes map[string]string
}

// Parse yields an entry for each line that is not empty, a comment or a header. With an error, only the Line of the entry
// is valid; the following lines are not affected. Entries without a scheme get the given one. Lines end with LF.
func Parse(text string, scheme proxy.Scheme) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var p parser
		n := 0
		for line := range strings.SplitSeq(text, "\n") {
			n++
			if isComment(line) {
				continue
			}
			f, err := p.parse(line)
			if errors.Is(err, errHeader) {
				continue
			}
			var e Entry
			if err == nil {
				e, err = f.entry(scheme)
			}
			if e.Line = n; !yield(e, err) {
				return
			}
		}
	}
}

// isComment reports whether a line is a comment, is empty, or is the line by which Excel names the separator.
func isComment(line string) bool {
	line = strings.TrimLeft(trim(line), `"`)
	return strings.Trim(line, separators+`" `) == "" || line[0] == '#' && !isNumberedHeader(line) ||
		strings.HasPrefix(line, "//") || strings.HasPrefix(line, "sep=")
}

// trim removes blanks, and the invisible characters that copying from a web page adds.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}

// errHeader marks a line that is a header and has no problem.
var errHeader = errors.New("is a header")

// parser remembers the latest header.
type parser struct{ table *table }

func (p *parser) parse(line string) (fields, error) {
	if len(line) > maxLine {
		return fields{}, fmt.Errorf("is longer than %d bytes: write one proxy per line", maxLine)
	}
	if t := parseHeader(line); t != nil {
		p.table = t
		return fields{}, errHeader
	}
	if !utf8.ValidString(line) {
		return fields{}, errors.New("is not UTF-8 (it may be Latin-1 or Windows-1252): save the file as UTF-8")
	}
	if p.table != nil && p.table.width > 1 {
		return p.table.parseRow(line)
	}
	return parseLine(line)
}
