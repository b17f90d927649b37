package command

import "github.com/proxyfleet/fleet/lease"

// policy is the value of the flag that names the order in which proxies are leased.
type policy string

// policyNames returns the names for shell completion.
func policyNames() []string { return []string{"fastest", "fewest-active", "random", "spread"} }

// UnmarshalText reads the name of a policy.
func (p *policy) UnmarshalText(text []byte) error {
	if _, err := lease.ParsePolicy(string(text)); err != nil {
		return err
	}
	*p = policy(text)
	return nil
}

// value returns the policy, or nil if the flag was not given: a request may then ask for spread.
func (p policy) value() lease.Policy {
	parsed, _ := lease.ParsePolicy(string(p)) // UnmarshalText has checked it
	return parsed
}

// MarshalText returns the name of a policy.
func (p policy) MarshalText() ([]byte, error) { return []byte(p), nil }
