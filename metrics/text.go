package metrics

import (
	"io"
	"strconv"
	"strings"
)

// textWriter writes series in the text format of Prometheus. A sample allocates nothing.
type textWriter struct {
	out     io.Writer
	escaper *strings.Replacer
	header  string // of the current family, until its first sample
	line    []byte
}

func newTextWriter(w io.Writer) *textWriter {
	return &textWriter{out: w, escaper: strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)}
}

// family begins a family, which is omitted if it gets no sample.
func (w *textWriter) family(name, kind, help string) {
	w.header = "# HELP " + name + " " + help + "\n# TYPE " + name + " " + kind + "\n"
}

// sample writes a sample with pairs of label and value, at least one. It reports whether the writer still works.
func (w *textWriter) sample(name string, value float64, labels ...string) bool {
	b, separator := append(append(w.line[:0], w.header...), name...), byte('{')
	for i := 0; i < len(labels); i += 2 {
		b = append(append(append(b, separator), labels[i]...), `="`...)
		b, separator = append(append(b, w.escaper.Replace(labels[i+1])...), '"'), ','
	}
	w.header, w.line = "", append(strconv.AppendFloat(append(b, "} "...), value, 'g', -1, 64), '\n')
	_, err := w.out.Write(w.line)
	return err == nil
}
