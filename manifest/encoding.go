package manifest

import (
	"bytes"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// findLine returns the number of the first line that matches, or 0.
func findLine(text []byte, matches func(line []byte) bool) int {
	n := 0
	for line := range bytes.Lines(text) {
		if n++; matches(line) {
			return n
		}
	}
	return 0
}

func isNotUTF8(line []byte) bool { return !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 }

func hasByteOrderMark(line []byte) bool { return bytes.Contains(line, []byte(byteOrderMark)) }

// hasFalseSpace reports whether a line of YAML has a tab or a no-break space where it needs a space.
func hasFalseSpace(line []byte) bool {
	first, _ := utf8.DecodeRune(bytes.TrimLeft(line, " "))
	return first == '\t' || first == '\u00a0' || bytes.Contains(line, []byte(":\u00a0"))
}
