package summary

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

func printed(c Crawl) string {
	var out strings.Builder
	c.Print(&out)
	return out.String()
}

func TestTable(t *testing.T) {
	got := printed(Crawl{
		Targets: []traffic.Row{
			{Name: "a\x1b.test", Total: traffic.Counts{Requests: 1, Successes: 1}},
			{Name: "news.test", Total: traffic.Counts{Requests: 2, Successes: 2, Sent: 500, Received: 1500}},
			{Name: "shop.test", Total: traffic.Counts{Requests: 9, Successes: 8, Bans: 1, RateLimits: 2}},
		},
		Paces: []lease.LearnedPace{{Target: "shop.test", Interval: 2040 * time.Millisecond}},
		Rules: []lease.Rule{{Name: "*"}, {Name: "*.news.test", Interval: time.Second / 4}},
	})
	const want = `SITE        PAGES   REFUSALS   FAILED   PACE    BYTES
shop.test   8       3          1        2s      0 B
news.test   2       0          0        250ms   2.0 kB
a .test     1       0          0        -       0 B
`
	if got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestQuotasAndLimitsAtOnceComeLast(t *testing.T) {
	one := traffic.Counts{Requests: 1, Successes: 1}
	got := printed(Crawl{
		Targets: []traffic.Row{{Name: "api.test", Total: one}, {Name: "key.test", Total: one}, {Name: "shop.test", Total: one}},
		Paces: []lease.LearnedPace{
			{Target: "api.test", Quota: lease.Quota{Limit: 100, Remaining: 12, Reset: 89500 * time.Millisecond}},
			{Target: "key.test", Quota: lease.Quota{Limit: 60}},
			{Target: "shop.test", AtOnce: 2},
		},
	})
	const want = `SITE        PAGES   REFUSALS   FAILED   PACE   BYTES   AT ONCE   QUOTA
api.test    1       0          0        -      0 B     -         12 of 100 left, renewed in 1m30s
key.test    1       0          0        -      0 B     -         0 of 60 left
shop.test   1       0          0        -      0 B     2         -
`
	if got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestRedirectsAndClientErrorsAreNoPagesAndFindingsFollow(t *testing.T) {
	got := printed(Crawl{
		Targets: []traffic.Row{{Name: "shop.test", Total: traffic.Counts{Requests: 9, Successes: 9, Pageless: 4}}},
		Diagnoses: []traffic.Diagnosis{{Findings: []traffic.Finding{
			{Cause: "shop.test\x1b limits", Evidence: "It refuses.", Remedy: "Slow down.", Flag: "--rule shop.test,rate=1"},
		}}},
	})
	const want = `SITE        PAGES   REFUSALS   FAILED   PACE   BYTES   3XX/4XX
shop.test   5       0          0        -      0 B     4

shop.test  limits
  Evidence   It refuses.
  Remedy     Slow down.
             --rule shop.test,rate=1
`
	if got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestTableStaysShortAndTunnelsAreNoPages(t *testing.T) {
	var c Crawl
	for i := range 100 {
		c.Targets = append(c.Targets, traffic.Row{Name: fmt.Sprint(i), Total: traffic.Counts{Requests: 3, Successes: 3, Tunneled: 1}})
	}
	got := printed(c)
	if words := strings.Join(strings.Fields(got), " "); strings.Count(got, "\n") != maxSites+2 || !strings.HasSuffix(words, "(other) 180 0 0 - 0 B 90") {
		t.Errorf("got:\n%s", got)
	}
}
