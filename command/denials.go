package command

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

const (
	maxDeniedHosts   = 4096 // that have a count of their own
	namedDeniedHosts = 10   // in the summary
)

// denials counts the requests that the gateway has denied. The zero value is ready, and safe for concurrent use.
type denials struct {
	mu     sync.Mutex
	total  int
	byHost map[string]int
}

func (d *denials) note(host string) {
	host = fmt.Sprintf("%.253s", host)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byHost == nil {
		d.byHost = map[string]int{}
	}
	d.total++
	if len(d.byHost) < maxDeniedHosts || d.byHost[host] > 0 {
		d.byHost[host]++
	}
}

// print says how many requests were denied, if any, and names the hosts with the most.
func (d *denials) print(say func(format string, args ...any)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.total == 0 {
		return
	}
	hosts := slices.SortedFunc(maps.Keys(d.byHost), func(a, b string) int {
		return cmp.Or(cmp.Compare(d.byHost[b], d.byHost[a]), cmp.Compare(a, b))
	})
	var parts []string
	others := d.total
	for _, host := range hosts[:min(len(hosts), namedDeniedHosts)] {
		parts = append(parts, fmt.Sprintf("%d to %s", d.byHost[host], cli.Printable(host)))
		others -= d.byHost[host]
	}
	if others > 0 {
		parts = append(parts, fmt.Sprintf("%d to other hosts, which --log-level debug names", others))
	}
	say("denied requests: %d (%s)", d.total, strings.Join(parts, ", "))
}
