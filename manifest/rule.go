package manifest

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/proxyfleet/fleet/lease"
)

// ParseRule reads a rule from one line: its name, and other fields of [Target] after commas, as in
// "example.com,interval=200ms,maxPerProxy=2". The warning is set if clients with their default settings never match the name.
func ParseRule(text string) (rule lease.Rule, warning string, err error) {
	fields := map[string]any{}
	for part := range strings.SplitSeq("name="+text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		if value == "" || strings.ContainsAny(value, "= ") || fields[name] != nil {
			return rule, "", errors.New("want NAME,FIELD=VALUE,... with each field once, such as example.com,interval=200ms")
		}
		fields[name] = value
		if number, err := strconv.ParseFloat(value, 64); err == nil && name != "name" {
			fields[name] = number
		}
	}
	c := Configuration{Targets: make([]Target, 1)}
	problems := decode(fields, &c.Targets[0])
	withoutPath := strings.NewReplacer("targets[0].", "", "\n", "; ")
	if err := errors.Join(append(problems, c.validateTargets()...)...); err != nil {
		return rule, "", errors.New(withoutPath.Replace(err.Error()))
	}
	for _, w := range c.targetWarnings() {
		warning = withoutPath.Replace(fmt.Sprint(w))
	}
	return c.Rules()[0], warning, nil
}
