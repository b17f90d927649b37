package logging

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// Sentences returns a logger for people, which passes each record of at least the given level to say as one sentence. label returns
// the name by which people know the proxy namespace/name.
func Sentences(say func(string), label func(proxy string) string, level slog.Level) *slog.Logger {
	return slog.New(sentences{say: say, label: label, level: level})
}

type sentences struct {
	say   func(string)
	label func(string) string
	level slog.Level
	attrs []slog.Attr
}

func (s sentences) Enabled(_ context.Context, level slog.Level) bool { return level >= s.level }

func (s sentences) WithAttrs(attrs []slog.Attr) slog.Handler {
	s.attrs = slices.Concat(s.attrs, attrs)
	return s
}

func (s sentences) WithGroup(string) slog.Handler { return s }

func (s sentences) Handle(_ context.Context, r slog.Record) error {
	attrs := slices.Concat(s.attrs, slices.Collect(r.Attrs))
	has := func(key string) int { return slices.IndexFunc(attrs, func(a slog.Attr) bool { return a.Key == key }) }
	if cause := has("cause"); cause >= 0 && has("finding") >= 0 { // the end of the run has its evidence and remedy
		s.say(attrs[cause].Value.String())
		return nil
	}
	text := r.Message + s.details(attrs)
	if r.Level >= slog.LevelError {
		text = "error: " + text
	} else if r.Level >= slog.LevelWarn {
		text = "warning: " + text
	}
	s.say(strings.Join(strings.Fields(text), " ")) // a value must not begin a line of its own
	return nil
}

// details returns the attributes in parentheses, and then those that are clauses themselves.
func (s sentences) details(attrs []slog.Attr) (text string) {
	var facts []string
	for _, a := range attrs {
		switch value := a.Value.Resolve(); {
		case slices.Contains([]string{"err", "reason", "problem", "problems", "message"}, a.Key):
			text += ": " + value.String()
		case a.Key == "proxy":
			facts = append(facts, "proxy: "+s.label(value.String()))
		case value.Kind() == slog.KindTime:
			facts = append(facts, a.Key+": "+value.Time().Format("2006-01-02 15:04 MST"))
		default:
			facts = append(facts, a.Key+": "+value.String())
		}
	}
	if len(facts) == 0 {
		return text
	}
	return fmt.Sprintf(" (%s)%s", strings.Join(facts, ", "), text)
}
