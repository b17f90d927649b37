package remote

import (
	"strings"
	"testing"
)

func TestEveryGetAndExplainShowsTheWarningsOnce(t *testing.T) {
	lines := []string{"explain missing", "explain pool/missing", "get proxies -o json", "get proxy missing"}
	for _, sub := range newGet().Commands() {
		if !strings.Contains(sub.Use, " ") {
			lines = append(lines, "get "+sub.Use)
		}
	}
	for _, line := range lines {
		c := api(t)
		c.Warnings = func() []string { return []string{"edit refused"} }
		got := calling(t, c, strings.Fields(line)...)
		if strings.Count(got.stderr, "warning: edit refused\n") != 1 || strings.Contains(got.stdout, "warning:") {
			t.Errorf("%s prints %q, and on standard error %q", line, got.stdout, got.stderr)
		}
	}
}
