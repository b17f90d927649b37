package released

import (
	"os"
	"strings"
	"testing"
)

// rows returns the lines of a table in testdata. Comments begin with '#', at the beginning of a line or behind two blanks.
func rows(t *testing.T, table string) []string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + table)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "  # ")
		if line = strings.TrimRight(line, " \n"); line != "" && line[0] != '#' {
			all = append(all, line)
		}
	}
	if len(all) == 0 {
		t.Fatalf("testdata/%s has no rows", table)
	}
	return all
}

// column cuts the first word off a line.
func column(line string) (word, rest string) {
	word, rest, _ = strings.Cut(strings.TrimLeft(line, " "), " ")
	return word, strings.TrimLeft(rest, " ")
}
