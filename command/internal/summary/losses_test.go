package summary

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/traffic"
)

func TestSummaryKeepsCauseOfOldFailures(t *testing.T) {
	type sample struct {
		failed int64
		kind   string
	}
	diagnosed := func(kind string) []traffic.Diagnosis {
		if kind == "" {
			return nil
		}
		return []traffic.Diagnosis{{Target: "shop.test", Findings: []traffic.Finding{{Kind: kind}}}}
	}

	for name, c := range map[string]struct {
		samples       []sample // 40 s apart
		present, want string
	}{
		"the cause has ended":        {[]sample{{9, "a"}, {9, ""}, {9, ""}}, "", "a"},
		"it still holds":             {[]sample{{9, "a"}}, "a", "a"},
		"another holds":              {[]sample{{9, "a"}}, "b", "a b"},
		"most failures decide":       {[]sample{{1, "a"}, {9, "b"}, {10, "c"}}, "", "b"},
		"the finding comes later":    {[]sample{{9, ""}, {9, "a"}}, "", "a"},
		"it comes far later":         {[]sample{{9, ""}, {9, ""}, {9, "a"}}, "", ""},
		"no request has failed":      {[]sample{{0, "a"}}, "", ""},
		"tunnels explain no failure": {[]sample{{9, kindTunnels}}, "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var l Losses
			for _, s := range c.samples {
				rows := []traffic.Row{{Name: "shop.test", Total: traffic.Counts{Requests: s.failed}}}
				l.Note(rows, func() []traffic.Diagnosis { return diagnosed(s.kind) })
				<-time.After(40 * time.Second)
			}

			var kinds []string
			for _, d := range l.Before(diagnosed(c.present)) {
				kinds = append(kinds, d.Findings[0].Kind)
			}
			if got := strings.Join(kinds, " "); got != c.want {
				t.Errorf("%s: got the findings %q, want %q", name, got, c.want)
			}
		})
	}
}
