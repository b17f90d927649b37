package remote

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/internal/safejson"
)

// format is how a command prints: for people, or as JSON.
type format string

const (
	people format = ""
	asJSON format = "json"
)

var _ pflag.Value = (*format)(nil)

func (f *format) addFlag(flags *pflag.FlagSet) {
	flags.VarP(f, "output", "o", "json prints what the API answers (default: for people)")
}

// Set reads a format.
func (f *format) Set(text string) error {
	if format(text) != asJSON {
		return fmt.Errorf("must be json, not %q", text)
	}
	*f = asJSON
	return nil
}

// String returns the name of the format.
func (f *format) String() string { return string(*f) }

// Type is what the help calls the value.
func (f *format) Type() string { return "FORMAT" }

// printJSON prints a document. URLs in it stay readable.
func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(safejson.Writer{W: w})
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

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
