package summary

import (
	"fmt"
	"regexp"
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

func TestRequestsThatWereNotSentAreCountedApart(t *testing.T) {
	got := printed(Crawl{Targets: []traffic.Row{{Name: "shop.test", Total: traffic.Counts{Requests: 10, Successes: 3, Pageless: 1, Unserved: 5}}}})
	const want = `SITE        PAGES   REFUSALS   FAILED   PACE   BYTES   3XX/4XX   UNSERVED
shop.test   2       0          7        -      0 B     1         5
`
	if got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestByteLimitsFollowTheSites(t *testing.T) {
	got := printed(Crawl{
		Targets: []traffic.Row{{Name: "shop.test", Total: traffic.Counts{Requests: 1, Successes: 1}}},
		Limits: []traffic.ByteLimit{
			{Name: "all proxies", Per: "day", Bytes: 1e9, Used: 14e6},
			{Name: "fallback=true", Per: "month", Bytes: 5e9},
		},
	})
	const want = `SITE        PAGES   REFUSALS   FAILED   PACE   BYTES
shop.test   1       0          0        -      0 B

BYTE LIMIT      USED      OF
all proxies     14.0 MB   1.0 GB per day
fallback=true   0 B       5.0 GB per month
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
	const want = `SITE        PAGES   REFUSALS   FAILED   PACE   BYTES   AT ONCE
api.test    1       0          0        -      0 B     -
key.test    1       0          0        -      0 B     -
shop.test   1       0          0        -      0 B     2

SITE        QUOTA
api.test    12 of 100 left, renewed in 1m30s
key.test    0 of 60 left
shop.test   -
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
	if words := strings.Join(strings.Fields(got), " "); strings.Count(got, "\n") != maxSites+2 || !strings.HasSuffix(words, "(other) 180+? ? ? - 0 B 90") {
		t.Errorf("got:\n%s", got)
	}
}

func TestRelayedSitesAreUnknownAndExplainedOnce(t *testing.T) {
	c := Crawl{Diagnoses: []traffic.Diagnosis{{Findings: make([]traffic.Finding, maxFindings+1)}}}
	for _, name := range []string{"a.test", "b.test"} {
		c.Targets = append(c.Targets, traffic.Row{Name: name, Total: traffic.Counts{Requests: 3, Successes: 3, Tunneled: 3}})
		c.Diagnoses = append(c.Diagnoses, traffic.Diagnosis{Findings: []traffic.Finding{{Kind: kindTunnels, Cause: name + " was relayed"}}})
	}
	if got := strings.Join(strings.Fields(printed(c)), " "); !strings.Contains(got, "b.test ? ? ? -") || strings.Count(got, "was relayed") != 1 {
		t.Errorf("got %s", got)
	}
}

func TestEverythingFitsTheWidth(t *testing.T) {
	const many = 123456789
	for _, name := range []string{"a.test", strings.Repeat("ü", 30), strings.Repeat("x", 250)} {
		long := strings.Repeat("some words ", 30)
		got := printed(Crawl{
			Targets:   []traffic.Row{{Name: name, Total: traffic.Counts{Requests: 9 * many, Successes: 5 * many, Tunneled: many, Pageless: many, Bans: many, Sent: many}}},
			Paces:     []lease.LearnedPace{{Target: name, Interval: 90500 * time.Millisecond, AtOnce: 2, Quota: lease.Quota{Limit: many, Remaining: many, Reset: 99999 * time.Second}}},
			Diagnoses: []traffic.Diagnosis{{Findings: []traffic.Finding{{Cause: long, Evidence: long, Remedy: long, Flag: "--rule " + long[:70]}}}},
		})
		if regexp.MustCompile(`.{81}`).MatchString(got) || !strings.Contains(got, "left, renewed") || strings.Count(got, "words") != 96 {
			t.Errorf("got:\n%s", got)
		}
	}
}

func TestProgress(t *testing.T) {
	for want, total := range map[string]traffic.Counts{
		"1m30s: 8 pages, 1 refusal, 2 failed, pace 2s per proxy":               {Requests: 10, Successes: 8, Bans: 1},
		"1m30s: 5 pages, 0 refusals, 5 failed (3 unserved), pace 2s per proxy": {Requests: 10, Successes: 5, Unserved: 3},
		"1m30s: 3 relayed requests, pace 2s per proxy":                         {Requests: 3, Successes: 3, Tunneled: 3},
	} {
		c := Crawl{Targets: []traffic.Row{{Name: "a.test", Total: total}}, Paces: []lease.LearnedPace{{Target: "a.test", Interval: 2 * time.Second}}}
		if got := c.Progress(90*time.Second + time.Millisecond); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestBroadCrawlHasTotalsByCause(t *testing.T) {
	var c Crawl
	for i := range 193 {
		name, kind := fmt.Sprintf("site%03d.test", i), "unreached"
		if i >= 190 {
			kind = "all_refused"
		}
		c.Targets = append(c.Targets, traffic.Row{Name: name, Total: traffic.Counts{Requests: 1}})
		c.Diagnoses = append(c.Diagnoses, traffic.Diagnosis{Target: name, Findings: []traffic.Finding{{Kind: kind, Cause: name + " fails"}}})
	}
	got := printed(c)
	for _, row := range []string{`unreached +190 +site000`, `all_refused +3 +site190`, `site190.test fails`} {
		if !regexp.MustCompile(row).MatchString(got) {
			t.Errorf("%s is missing in:\n%s", row, got)
		}
	}
}

func TestReportedPagesAssetsAndHeavySites(t *testing.T) {
	c := Crawl{Targets: []traffic.Row{
		{Name: "browser.test", Total: traffic.Counts{Requests: 50, Successes: 50, Tunneled: 50, Reported: 12}},
		{Name: "shop.test", Total: traffic.Counts{Requests: 726, Successes: 726, Assets: 702}},
		{Name: "video.test", Total: traffic.Counts{Requests: 1, Successes: 1, Received: 9e6}},
	}}
	for i := range 20 {
		c.Targets = append(c.Targets, traffic.Row{Name: fmt.Sprint(i, ".test"), Total: traffic.Counts{Requests: 5, Successes: 5, Received: 1000}})
	}
	got := printed(c)
	for _, row := range []string{`browser.test +12 +0 +0 `, `shop.test +24 .* 702\n`, `video.test +1 .* 9.0 MB`} {
		if !regexp.MustCompile(row).MatchString(got) {
			t.Errorf("%s is missing in:\n%s", row, got)
		}
	}
}

func TestUncompressedTextIsPrintedOnceAndDisplacesNothing(t *testing.T) {
	var c Crawl
	for i := range 2 * maxFindings {
		kind := fmt.Sprint("kind", i%maxFindings)
		c.Diagnoses = append(c.Diagnoses, traffic.Diagnosis{Target: fmt.Sprint(i, ".test"), Findings: []traffic.Finding{
			{Kind: kind, Remedy: "Cure " + kind}, {Kind: "uncompressed_text", Remedy: "Cure bytes"},
		}})
	}
	if got := printed(c); strings.Count(got, "Cure bytes") != 1 || strings.Count(got, "Cure kind") != maxFindings {
		t.Errorf("got:\n%s", got)
	}
}
