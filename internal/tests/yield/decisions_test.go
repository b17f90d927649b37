package yield

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

var showDecisions = flag.Bool("decisions", false, "logs the fleet's decisions, as -trace does, and nothing else")

// decided is one decision of the fleet.
type decided struct {
	at         time.Duration
	to, reason string
}

// decisionHandler collects the decisions from the log of a store. That also compiles with releases which log none.
type decisionHandler struct {
	slog.Handler
	site *site
}

func (decisionHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h decisionHandler) Handle(_ context.Context, r slog.Record) error {
	values := map[string]string{}
	for a := range r.Attrs {
		values[a.Key] = a.Value.String()
	}
	d := decided{r.Time.Sub(h.site.began), values["to"], values["reason"]}
	h.site.logf("%v", d)
	h.site.mu.Lock()
	defer h.site.mu.Unlock()
	h.site.decisions = append(h.site.decisions, d)
	return nil
}

func (d decided) String() string {
	return fmt.Sprintf("decision %6.1f s  %-17s %s", d.at.Seconds(), d.to, d.reason)
}

// decisionLogger returns the logger for the store, or nil.
func (s *site) decisionLogger() *slog.Logger {
	if s.trace == nil && !*showDecisions && !s.keepsDecisions {
		return nil
	}
	return slog.New(decisionHandler{slog.DiscardHandler, s})
}

// printDecisions serves -decisions, after a crawl.
func (s *site) printDecisions() {
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.SortStableFunc(s.decisions, func(a, b decided) int { return cmp.Compare(a.at, b.at) })
	if *showDecisions {
		for _, d := range s.decisions {
			fmt.Println(d)
		}
	}
}

// Each kind of site leaves its own states, and a healthy crawl leaves none.
func TestDecisions(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	for name, want := range map[string][]string{
		"clean":                        nil,
		"limit":                        {"limit suspected", "slowed to", "scout"},
		"down503":                      {"paused", "outage suspected", "running"},
		"fixed403":                     {"URLs blamed"},
		"hard-site":                    {"slowed to", "testing for chance", "chance", "full speed"},
		"geo403":                       {"cooldown"},
		"bans-p20-w4-50-wave-429-ever": {"slowed to", "scout", "bans at any pace", "full speed"},
	} {
		var all []decided
		crawlWithSeed(t, name, 1).through(t, func(t *testing.T, s *site) result {
			s.keepsDecisions = true
			defer func() { all = s.decisions }()
			return withFleet(t, s)
		})
		missing := want
		for _, d := range all {
			if len(missing) > 0 && strings.HasPrefix(d.to, missing[0]) {
				missing = missing[1:]
			}
			if d.reason == "" || strings.Contains(d.reason, "%!") || strings.Contains(d.reason, "/page") {
				t.Errorf("%s: the reason is empty, malformed or has a URL: %v", name, d)
			}
		}
		if len(missing) > 0 || (want == nil && len(all) > 0) {
			t.Errorf("%s: want the states %q in turn, got %v", name, want, all)
		}
	}
}

// Users see a few rows with what the fleet did, which name the cause.
func TestShownDecisions(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	banned := func(status int) crawl {
		return crawl{answers: ofBan.when(func(r *request) bool { return r.from < 3 && r.at > seconds(5) }, refuse(status)), proxies: 5, length: 40}
	}
	for name, test := range map[string]struct {
		crawl crawl
		want  []string
	}{
		"clean":         {crawlWithSeed(t, "clean", 1), nil},
		"limit":         {crawlWithSeed(t, "limit", 1), []string{"slowed", "tested"}},
		"outage":        {crawlWithSeed(t, "down503", 1), []string{"paused", "resumed"}},
		"private URLs":  {crawlWithSeed(t, "fixed403", 1), []string{"gave up"}},
		"bot check":     {crawlWithSeed(t, "hard-site", 1), []string{"slowed", "tested", "full speed"}},
		"bans with 403": {banned(403), []string{"cooldown"}},
		"bans with 429": {banned(429), []string{"cooldown"}},
	} {
		t.Run(name, func(t *testing.T) {
			a := auditStatements(t, test.crawl, "")
			shown, rows := a.latest[0].Decisions, map[string]int{}
			for _, d := range shown {
				rows[d.Change]++
			}
			missing := slices.ContainsFunc(test.want, func(action string) bool { return rows[action] == 0 })
			if missing || rows["slowed"] > 1 || len(shown) > min(10, 10*len(test.want)) {
				t.Errorf("want %q among at most ten rows, and one for all slowdowns, got %v", test.want, shown)
			}
			if main := a.site.truth.mainCause(); len(a.untrue) > 0 || main != "" && !a.named[main] {
				t.Errorf("want no false statement, and the cause %q", main)
			}
		})
	}
}

func TestSiteThatServesNothingHasNoURLBlamed(t *testing.T) {
	testenv.Simulation(t)
	economize(t)
	banned := ofBan.when(func(r *request) bool { return r.at > seconds(5) }, refuse(403))
	if a := auditStatements(t, crawl{answers: banned, proxies: 5, length: 90}, ""); a.wrongSuspicions["decision on URL"] != "" {
		t.Error("a decision says that the site serves other pages")
	}
}
