package command

import (
	"errors"
	"fmt"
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

// checkConflicts refuses a rule or a byte limit that both a flag and the documents declare. A service would refuse it too, but a
// replica makes its first one only when it leads.
func (o *runOptions) checkConflicts(c *manifest.Configuration) error {
	if err := manifest.ValidateByteLimits(slices.Concat(o.service.ByteLimits, c.ByteLimits)); err != nil {
		return fmt.Errorf("--byte-limit conflicts with the FleetConfiguration: %w", err)
	}
	for _, r := range o.service.Lease.Targets {
		if slices.ContainsFunc(c.Targets, func(t manifest.Target) bool { return t.Name == r.Name }) {
			return fmt.Errorf("--rule: %.64q has a rule already in the FleetConfiguration: merge the two", r.Name)
		}
	}
	return nil
}
