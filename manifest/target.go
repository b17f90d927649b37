package manifest

import (
	"fmt"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

// Target is the rule for a target in a FleetConfiguration. [lease.Rule] describes the fields and their defaults.
type Target struct {
	Name           string         `json:"name"`
	MaxPerProxy    int            `json:"maxPerProxy,omitempty"`
	Interval       proxy.Duration `json:"interval,omitempty"`
	Rate           float64        `json:"rate,omitempty"`
	Cooldown       proxy.Duration `json:"cooldown,omitempty"`
	CooldownFactor float64        `json:"cooldownFactor,omitempty"`
	MaxCooldown    proxy.Duration `json:"maxCooldown,omitempty"`
	// RetryAfter is honour (also honor) or ignore. Defaults to honour.
	RetryAfter string `json:"retryAfter,omitempty"`
	// Policy is a name that [lease.ParsePolicy] accepts. Defaults to the policy of the fleet.
	Policy string `json:"policy,omitempty"`
	// Count is what Interval and Rate count: requests, also within tunnels and sessions, or leases. Defaults to requests.
	Count string `json:"count,omitempty"`
	// Pace is auto or fixed.
	Pace string `json:"pace,omitempty"`
	// These are the fields of [lease.Signs].
	BlockedStatus   int    `json:"blockedStatus,omitempty"`
	BlockedHeader   string `json:"blockedHeader,omitempty"`
	BlockedRedirect string `json:"blockedRedirect,omitempty"`
	BlockedText     string `json:"blockedText,omitempty"`
}

// Rules returns the targets as rules for a lease store.
func (c *Configuration) Rules() []lease.Rule {
	var rules []lease.Rule
	for _, t := range c.Targets {
		policy, _ := lease.ParsePolicy(t.Policy) // nil if there is none; validateTargets reports an unknown one
		rules = append(rules, lease.Rule{
			Name: t.Name, MaxPerProxy: t.MaxPerProxy, Interval: time.Duration(t.Interval), Rate: t.Rate,
			Cooldown: time.Duration(t.Cooldown), CooldownFactor: t.CooldownFactor, MaxCooldown: time.Duration(t.MaxCooldown),
			IgnoreRetryAfter: t.RetryAfter == "ignore", Policy: policy, CountLeases: t.Count == "leases", Pace: lease.Pace(t.Pace),
			Blocked: lease.Signs{Status: t.BlockedStatus, Header: t.BlockedHeader, Redirect: t.BlockedRedirect, Text: t.BlockedText},
		})
	}
	return rules
}

func (c *Configuration) validateTargets() (problems []error) {
	if err := lease.ValidateRules(c.Rules()); err != nil {
		problems = append(problems, err)
	}
	for i, t := range c.Targets {
		if right := rightNames(t.Name); len(right) > 0 && lease.ValidateRules([]lease.Rule{{Name: t.Name}}) != nil {
			problems = append(problems, fmt.Errorf("targets[%d].name: %s", i, advice(right)))
		}
		if !slices.Contains([]string{"", "honour", "honor", "ignore"}, t.RetryAfter) {
			problems = append(problems, fmt.Errorf("targets[%d].retryAfter: must be honour or ignore, not %.64q", i, t.RetryAfter))
		}
		if !slices.Contains([]string{"", "requests", "leases"}, t.Count) {
			problems = append(problems, fmt.Errorf("targets[%d].count: must be requests or leases, not %.64q", i, t.Count))
		}
		if _, err := lease.ParsePolicy(t.Policy); err != nil && t.Policy != "" {
			problems = append(problems, fmt.Errorf("targets[%d].policy: %w", i, err))
		}
	}
	return problems
}

// targetWarnings returns a warning for each rule that clients with their default settings never match, and for each such sign.
func (c *Configuration) targetWarnings() (warnings []error) {
	mistakes := signMistakes()
	for i, t := range c.Targets {
		if err := nameWarning(t.Name); err != nil {
			warnings = append(warnings, fmt.Errorf("targets[%d].name: %w", i, err))
		}
		for _, err := range t.signWarnings(mistakes) {
			warnings = append(warnings, fmt.Errorf("targets[%d].%w", i, err))
		}
	}
	return warnings
}

// withoutTargets returns the part of a configuration, which may be nil, that applies only at the start.
func (c *Configuration) withoutTargets() (rest Configuration) {
	if c != nil {
		rest = *c
		rest.Targets, rest.ByteLimits = nil, nil
	}
	return rest
}
