package lease

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/proxyfleet/fleet/internal/custom/panics"
	"github.com/proxyfleet/fleet/lease/internal/index"
	"github.com/proxyfleet/fleet/lease/internal/pace"
)

// Rule describes what a target allows. One rule applies to a target: that with its exact name, or else that with the longest
// suffix. Each target under a suffix has its own limits. No rule applies to the empty target.
type Rule struct {
	// Name is a target, or a suffix such as "*.example.com", which also matches example.com. "*" matches every target.
	// Transports and gateways use the registrable domain as the target by default, so write "example.com"
	// for www.example.com. The store warns at the first request that misses a rule in this way. Required.
	Name string
	// MaxPerProxy is how many leases for the target one proxy may have concurrently. Defaults to no limit.
	MaxPerProxy int
	// Interval is the minimum time between two grants of one proxy for the target. The store adds up to 10% at random.
	// Defaults to none.
	Interval time.Duration
	// Rate is the maximum number of grants per second for the target, over all proxies. They are spaced evenly. Defaults to no
	// limit.
	Rate float64
	// Cooldown is the length of the cooldown after a first ban. Defaults to Config.CooldownWindow, or to MaxCooldown if that is
	// shorter.
	Cooldown time.Duration
	// CooldownFactor multiplies the cooldown with each further ban. Defaults to Config.CooldownFactor.
	CooldownFactor float64
	// MaxCooldown is the longest cooldown, and bounds the reset of a [Quota]. Defaults to Config.MaxCooldown, or to Cooldown if that
	// is longer.
	MaxCooldown time.Duration
	// IgnoreRetryAfter makes the store ignore Report.RetryAfter. Defaults to false.
	IgnoreRetryAfter bool
	// Policy is the order in which proxies are offered for the target. Defaults to Config.Policy.
	Policy Policy
	// CountLeases applies interval and rate only to grants, and not to the requests within a lease; see [Pacer]. Defaults to false.
	CountLeases bool
	// Pace is how the store answers a refusal. Defaults to [PaceAuto] for reports with Detected, unless Cooldown or
	// Config.CooldownWindow is set, and otherwise to [PaceFixed].
	Pace Pace
	// Blocked marks the block pages of the target, for the gateway and package leasehttp. Defaults to the built-in signs only.
	Blocked Signs
	// Repeat says which requests may be sent more than once. Defaults to [RepeatDefault].
	Repeat Repeat
	// Selector lists the attributes that the proxies for the target must have, as in "country=DE,kind=residential". Request.Selector
	// narrows it further. Defaults to all proxies.
	Selector string
}

// Pace is how a store answers reports of [RateLimited], and other reports with Report.Detected.
type Pace string

const (
	// PaceAuto lengthens the proxy's interval for the target, which reports of [OK] shorten again, down to Rule.Interval. The
	// cooldown is a backoff: Report.RetryAfter, or else at most 2 seconds, doubling with each refusal in a row, or as long as the target's
	// last block. [Banned] backs off only if the target has served the proxy, and neither Rule.Cooldown nor Config.CooldownWindow is set.
	//
	// An outage lengthens no interval. Nor does a refusal without Report.Confirmed that looks like chance, unless it is the proxy's
	// first. The store also keeps each proxy within Report.Quota, and within a learned limit on concurrent requests.
	PaceAuto Pace = "auto"
	// PaceFixed starts the same cooldown as a ban, and ignores Report.Quota.
	PaceFixed Pace = "fixed"
	// PaceNone infers nothing from refusals, so a site with a limit may ban every address. A report with Report.Detected starts a cooldown only for
	// its Report.RetryAfter, and any other is treated as with [PaceFixed]. A learned pace is ignored, and kept until it expires.
	PaceNone Pace = "none"
)

// Repeat says which requests to a target the gateway and package leasehttp may send more than once. A request that has not left yet
// may always be tried through another proxy.
type Repeat string

const (
	// RepeatNone sends no request twice, and no canary request. Its GETs do not reuse connections, on which net/http would resend them.
	RepeatNone Repeat = "none"
	// RepeatDefault retries idempotent requests after a failure. It hedges a slow GET or HEAD once, if that has no query, cookie or
	// credentials. A gateway sends any GET or HEAD once more after 30 seconds without an answer.
	RepeatDefault Repeat = "default"
	// RepeatGET also hedges every slow GET or HEAD, as often as the retries allow.
	RepeatGET Repeat = "get"
	// RepeatPOST is like RepeatGET, and also retries a POST after a failure. It suits APIs whose POSTs only read.
	RepeatPOST Repeat = "post"
)

// The limits of a rule. They keep computed times from overflowing.
const (
	maxRuleName      = 256
	maxRuleTime      = 365 * 24 * time.Hour
	minRate, maxRate = 1e-5, 1e9
)

// ValidateRules returns all problems of a list of rules. It names fields as documents do, such as targets[0].rate.
func ValidateRules(rules []Rule) error {
	var problems []error
	seen := map[string]bool{}
	for i, r := range rules {
		check := func(ok bool, format string, args ...any) {
			if !ok {
				problems = append(problems, fmt.Errorf("targets[%d].%s", i, fmt.Sprintf(format, args...)))
			}
		}
		check(validRuleName(r.Name), "name: must be a target, a suffix such as *.example.com, or *, of at most %d bytes, not %.64q", maxRuleName, r.Name)
		check(!seen[r.Name], "name: %.64q has a rule already: merge the two", r.Name)
		seen[r.Name] = true
		check(slices.Contains([]Pace{"", PaceAuto, PaceFixed, PaceNone}, r.Pace), "pace: must be auto, fixed or none, not %.64q", r.Pace)
		check(slices.Contains([]Repeat{"", RepeatNone, RepeatDefault, RepeatGET, RepeatPOST}, r.Repeat),
			"repeat: must be none, default, get or post, not %.64q", r.Repeat)
		_, selects := parseSelector(r.Selector)
		check(selects, "selector: must have names with one value each, without commas, as in country=DE, not %.64q", r.Selector)
		check(r.MaxPerProxy >= 0, "maxPerProxy: must not be negative")
		check(unsetOrWithin(r.Interval, 0, maxRuleTime), "interval: must be between 0 and a year, not %v", r.Interval)
		check(unsetOrWithin(r.Rate, minRate, maxRate), "rate: must be %v to %v per second, not %v", minRate, maxRate, r.Rate)
		check(unsetOrWithin(r.Cooldown, 0, maxRuleTime), "cooldown: must be between 0 and a year, not %v", r.Cooldown)
		check(unsetOrWithin(r.CooldownFactor, 1, 1000), "cooldownFactor: must be 1 to 1000, not %v", r.CooldownFactor)
		check(unsetOrWithin(r.MaxCooldown, r.Cooldown, maxRuleTime), "maxCooldown: must be between cooldown and a year, not %v", r.MaxCooldown)
		r.Blocked.validate(check)
	}
	return errors.Join(problems...)
}

func validRuleName(name string) bool {
	suffix := strings.TrimPrefix(name, "*.")
	return name == "*" || suffix != "" && !strings.Contains(suffix, "*") && len(name) <= maxRuleName && utf8.ValidString(name)
}

func unsetOrWithin[T time.Duration | float64](v, low, high T) bool {
	return v == 0 || low <= v && v <= high
}

// rule is a Rule with its defaults filled in.
type rule struct {
	Rule
	order      *order     // nil for the store's policy; rules with equal policies share it, and thereby their lanes
	escalation escalation // of its own policy
	stats      TargetStats
	selector   map[string]string // or nil

	ownCooldown bool // the operator has set Cooldown
}

// limitsProxies reports whether the rule needs a usage for each proxy.
func (r *rule) limitsProxies() bool { return r.MaxPerProxy > 0 || r.Interval > 0 }

// window returns the length of the cooldown after one of length last, which is 0 for the first.
func (r *rule) window(last time.Duration) time.Duration {
	return max(r.Cooldown, time.Duration(min(float64(last)*r.CooldownFactor, float64(r.MaxCooldown))))
}

// retryAfter returns the length of the cooldown that a report asks for, or 0 if it names none or the rule ignores it.
func (r *rule) retryAfter(asked time.Duration) time.Duration {
	if asked <= 0 || r.IgnoreRetryAfter {
		return 0
	}
	return min(max(asked, time.Second), r.MaxCooldown)
}

// rateWith returns the rate that both the rule and the learned pace allow, or 0 for any.
func (r *rule) rateWith(learned pace.Limits) float64 {
	if learned.Spacing <= 0 {
		return r.Rate
	}
	return min(1/learned.Spacing.Seconds(), cmp.Or(r.Rate, maxRate))
}

// learns reports whether refusals may teach a pace.
func (r *rule) learns() bool { return r.Pace != PaceFixed && r.Pace != PaceNone }

// ignores reports whether a refusal starts no cooldown. That of a rotating proxy only changes its exit, and still counts.
func (r *rule) ignores(refusal report, by *slot) bool {
	return r.Pace == PaceNone && refusal.Detected && r.retryAfter(refusal.RetryAfter) == 0 && !by.granted.Endpoint.Rotating
}

// mayBackOffForBan reports whether a report is a ban that costs only a backoff at an address which the target has served.
func (r *rule) mayBackOffForBan(ban report) bool {
	return ban.Outcome == Banned && ban.Detected && ban.key != "" && r.learns() && !r.ownCooldown
}

// ruleSet finds what applies to a target: its rule, and the order in which it is offered proxies.
type ruleSet struct {
	// These fields never change, so they may be read without the store's lock.
	config       *Config
	ownWindow    bool          // the configuration has set CooldownWindow
	guard        *panics.Guard // of all policies
	policy       Policy        // that of the configuration, guarded
	unmatched    *rule         // for targets without a rule
	spread       *order        // for Request.Spread; nil if the configuration names a policy
	assetSpread  *order        // likewise, for assets
	chooserOrder *order        // nil unless the policy of the configuration is a Chooser
	escalation   escalation    // of the policy of the configuration
	selects      *atomic.Bool  // any rule has a selector

	byName   map[string]*rule
	bySuffix map[string]*rule // without "*."
}

// newRuleSet returns the rules of a configuration. given is the same one before its defaults were filled in.
func newRuleSet(c *Config, given Config) ruleSet {
	s := ruleSet{config: c, ownWindow: given.CooldownWindow != 0, selects: new(atomic.Bool)}
	s.guard = panics.NewGuard(c.Logger, c.Recorder)
	s.policy = guardedPolicy{c.Policy, s.guard}
	s.unmatched = s.newRule(Rule{})
	if given.Policy == nil {
		rotation := c.rotation()
		s.spread = newPageOrder(rotation, -1) // Rules number their orders from 0.
		s.assetSpread = newOrder(rotation, -2, s.guard)
		s.assetSpread.Last = (*member).lagsFor
	}
	s.escalation = newEscalation(c.Policy, -1, s.guard)
	if _, ok := c.Policy.(Chooser); ok {
		s.chooserOrder = newOrder(c.Policy, -1, s.guard)
	}
	s.replace(s.compile(c.Targets))
	return s
}

// of returns the rule of a target. It is never nil.
func (s *ruleSet) of(target targetKey) *rule {
	if len(s.byName) == 0 || target == "" {
		return s.unmatched
	}
	name := target.name()
	if r := s.byName[name]; r != nil {
		return r
	}
	for suffix := name; suffix != ""; _, suffix, _ = strings.Cut(suffix, ".") {
		if r := s.bySuffix[suffix]; r != nil {
			return r
		}
	}
	return cmp.Or(s.byName["*"], s.unmatched)
}

// isFixed reports whether a target must have no learned pace.
func (s *ruleSet) isFixed(target targetKey) bool { return s.of(target).Pace == PaceFixed }

// keyOf returns the key of a part. The limits of a rule count all requests to a target together, so they leave it undivided.
func (s *ruleSet) keyOf(target, part string) targetKey {
	whole := targetKey(target)
	if part == "" {
		return whole
	}
	if r := s.of(whole); r.limitsProxies() || r.Rate > 0 || !r.learns() {
		return whole
	}
	return partKey(target, part)
}

// compile fills in the defaults of valid rules, and returns them by name.
func (s *ruleSet) compile(rules []Rule) map[string]*rule {
	byName := map[string]*rule{}
	var ordered []*rule // It holds the first rule with each policy.
	for _, given := range rules {
		r := s.newRule(given)
		byName[r.Name] = r
		if r.Policy == nil {
			continue
		}
		// A policy need not be comparable.
		if i := slices.IndexFunc(ordered, func(other *rule) bool { return reflect.DeepEqual(other.Policy, r.Policy) }); i >= 0 {
			r.order, r.escalation = ordered[i].order, ordered[i].escalation
		} else {
			r.order = newOrder(r.Policy, len(ordered), s.guard)
			r.escalation = newEscalation(r.Policy, len(ordered), s.guard)
			ordered = append(ordered, r)
		}
	}
	return byName
}

// replace puts compiled rules in force. Each keeps the statistics of the rule that has had its name.
func (s *ruleSet) replace(byName map[string]*rule) {
	s.bySuffix = map[string]*rule{}
	selects := false
	for name, r := range byName {
		selects = selects || r.selector != nil
		if old := s.byName[name]; old != nil {
			r.stats = old.stats
		}
		if suffix, ok := strings.CutPrefix(name, "*."); ok {
			s.bySuffix[suffix] = r
		}
	}
	s.byName = byName
	s.selects.Store(selects)
}

func (s *ruleSet) newRule(r Rule) *rule {
	c := s.config
	ownCooldown := r.Cooldown > 0 || s.ownWindow
	if r.Pace == "" && ownCooldown {
		r.Pace = PaceFixed
	}
	r.MaxCooldown = cmp.Or(r.MaxCooldown, max(c.MaxCooldown, r.Cooldown))
	r.Cooldown = cmp.Or(r.Cooldown, min(c.CooldownWindow, r.MaxCooldown))
	r.CooldownFactor = cmp.Or(r.CooldownFactor, c.CooldownFactor)
	selector, _ := parseSelector(r.Selector)
	return &rule{Rule: r, selector: selector, stats: TargetStats{Name: r.Name}, ownCooldown: ownCooldown}
}

// escalatedOrder returns the order of a request whose attempt leaves the policy of its target, or nil.
func (s *ruleSet) escalatedOrder(r *request) *order {
	if r.Attempt < escalatedAttempt {
		return nil
	}
	if rule := s.of(r.key); rule.Policy != nil {
		return rule.escalation.orderFor(r.Attempt)
	}
	return s.escalation.orderFor(r.Attempt)
}

// chooserFor returns the policy of a request if that is a [Chooser] and decides on it, or else nil.
func (s *ruleSet) chooserFor(r *request) Chooser {
	switch c := s.chooserOf(r.key); {
	case c == nil, s.escalatedOrder(r) != nil:
		return nil
	case r.direct:
		return c
	default:
		return guardedChooser{c, s.guard}
	}
}

// chooserOf returns the policy of a target if that is a [Chooser], or else nil.
func (s *ruleSet) chooserOf(target targetKey) Chooser {
	policy := s.of(target).Policy
	if policy == nil {
		policy = s.config.Policy
	}
	c, _ := policy.(Chooser)
	return c
}

// orderFor returns the order in which a request is offered proxies, or nil for the store's policy.
func (s *ruleSet) orderFor(r *request) *order {
	o := cmp.Or(s.escalatedOrder(r), s.of(r.key).order)
	if o == nil && r.Spread {
		o = s.spread
		if r.key.isOfAssets() {
			o = s.assetSpread
		}
	}
	return cmp.Or(o, s.chooserOrder)
}

// rotates reports whether a request takes the default rotation of pages.
func (s *ruleSet) rotates(r *request) bool { return s.spread != nil && s.orderFor(r) == s.spread }

// hasPolicy reports whether the configuration or a rule names a policy for a target.
func (s *ruleSet) hasPolicy(target targetKey) bool {
	return s.spread == nil || s.of(target).Policy != nil
}

// query returns what a request asks of the index, among the regular or the fallback proxies.
func (s *ruleSet) query(r *request, fallback bool) index.Query[*member] {
	return index.Query[*member]{Selector: r.Selector, Target: r.key.String(), Exclude: r.Exclude, Count: r.count(), Order: s.orderFor(r), Fallback: fallback}
}
