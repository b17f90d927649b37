package summary

import (
	"fmt"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/traffic"
)

// Progress sums up a crawl that has run for some time in one line, with the pace of its busiest site.
func (c Crawl) Progress(elapsed time.Duration) string {
	var total traffic.Counts
	for _, t := range c.Targets {
		total = total.Plus(t.Total)
	}
	var parts []string
	if total.Tunneled == 0 || total.Successes+total.Reported > total.Tunneled {
		parts = append(parts, count(total.Pages(), "page"), count(total.Bans+total.RateLimits, "refusal"))
	}
	if total.Tunneled > 0 {
		parts = append(parts, count(total.Tunneled, "relayed request"))
	}
	if failed := total.Requests - total.Successes; failed > 0 {
		text := fmt.Sprint(failed, " failed")
		if total.Unserved > 0 {
			text += fmt.Sprintf(" (%d unserved)", total.Unserved)
		}
		parts = append(parts, text)
	}
	if rows := busiest(c.Targets); len(rows) > 0 && c.pace(rows[0].Name) != none {
		parts = append(parts, "pace "+c.pace(rows[0].Name)+" per proxy")
	}
	return cli.FormatDuration(elapsed.Round(time.Second)) + ": " + strings.Join(parts, ", ")
}

func count(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
