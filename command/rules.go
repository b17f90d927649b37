package command

import (
	"errors"
	"slices"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/manifest"
)

// addRule takes a value of --rule.
func (o *runOptions) addRule(text string) error {
	rule, warning, err := manifest.ParseRule(text)
	rules := &o.service.Lease.Targets
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(*rules, func(r lease.Rule) bool { return r.Name == rule.Name }):
		return errors.New("the name has a rule already: merge the two")
	case warning != "":
		o.ruleWarnings = append(o.ruleWarnings, warning)
	}
	*rules = append(*rules, rule)
	return nil
}
