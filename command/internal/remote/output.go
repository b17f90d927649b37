package remote

import (
	"strings"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

func cells(all ...string) []string { return all }

// row joins cells with tabs, without control characters.
func row(cells ...string) string {
	var line []string
	for _, cell := range cells {
		line = append(line, cli.Printable(cell))
	}
	return strings.TrimRight(strings.Join(line, "\t"), "\t ")
}

// joined returns a word and a sentence, either of which may be missing.
func joined(word, sentence string) string {
	if word == "" || sentence == "" {
		return word + sentence
	}
	return word + ": " + sentence
}
