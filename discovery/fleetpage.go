package discovery

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/proxyfleet/fleet/proxy"
)

// inCooldown is what the page shows instead of Ready while the lease store holds a proxy back from some target.
const inCooldown proxy.Phase = "Cooldown"

// urgency lists the phases, most urgent first.
var urgency = [...]proxy.Phase{
	proxy.Failed, proxy.Unhealthy, proxy.Deleting, proxy.Replacing, proxy.Provisioning, proxy.Probing, proxy.Pending, inCooldown, proxy.Ready,
}

// fleetPage is the data of the fleet's page.
type fleetPage struct {
	frame
	Headline string
	// Lede explains the headline, or why the page is incomplete.
	Lede      string
	Findings  findings
	Warnings  []string
	Tallies   []tally
	Figures   []figure
	Crawl     crawl
	Providers []providerRow
	Targets   targetTable
	List      proxyTable
	Pools     poolTable
	Sources   sourceList
}

// tally is how many proxies are in a phase, and the link to them.
type tally struct {
	Phase   string
	Tone    string
	Count   string
	Href    string
	Current bool
	// Left and Width are its part of the bar, in percent.
	Left, Width string
}

// figure is a number with a name.
type figure struct{ Name, Value, Unit string }

func (a *api) fleetPage(w http.ResponseWriter, r *http.Request) error {
	q, err := readFleetQuery(r)
	if err != nil {
		return err
	}
	page, err := withSlot(a.lists, w, r, func() ([]byte, error) { return a.renderFleet(r, q) })
	if err != nil {
		return err
	}
	a.pages.send(w, http.StatusOK, page)
	return nil
}

// renderFleet renders the fleet's page.
func (a *api) renderFleet(r *http.Request, q fleetQuery) ([]byte, error) {
	all, err := proxy.View(r.Context(), a.Proxies)
	if err != nil {
		return nil, err
	}
	available, _ := a.availability()
	counts, active := summarize(all, available.Held), a.active()
	ready := counts.phases[proxy.Ready] + counts.phases[inCooldown]
	diagnoses := a.diagnoses()
	crawl := a.crawl(available, diagnoses)
	view := &fleetPage{
		frame:     frame{Root: rootPath(r), Refresh: 5},
		Warnings:  a.warnings(),
		Sources:   a.sourceTable(),
		Tallies:   q.tallies(counts),
		Figures:   append(crawl.Figures, a.figures(counts, active)...),
		Crawl:     crawl,
		Providers: a.providerTable(counts),
		Targets:   a.targetTable(),
		List:      a.proxyTable(q, all, active, available.Held),
	}
	view.Findings = findingsOf(diagnoses)
	view.Headline, view.Lede = cmp.Or(view.Findings.Headline, headline(ready, all.Len())), view.Findings.Lede
	view.Title = fmt.Sprintf("%s/%s ready", grouped(ready), grouped(all.Len()))
	if view.Pools = a.poolTable(r.Context()); view.Pools.sleeping && all.Len() == 0 && view.Findings.First == nil {
		view.Headline, view.Lede = "Sleeping", "A pool starts proxies when a request needs one."
	}
	if a.Leader != nil {
		view.Lede = "The leader does not answer: leases and checks are not shown."
	}
	if err := a.Ready(r.Context()); err != nil {
		view.Headline, view.Title, view.Lede, view.Findings = "Not ready", "Not ready", clip(err.Error(), 300), findings{}
	}
	return a.pages.render("fleet.html", view)
}

// phaseOf returns the displayed phase: Deleting for a deleted proxy, whatever its status.
func phaseOf(p *proxy.Proxy) string {
	if p.Deleting {
		return string(proxy.Deleting)
	}
	return clip(string(cmp.Or(p.Status.Phase, proxy.Pending)), maxWord)
}

// stateOf is phaseOf, given the proxies that the lease store holds back.
func stateOf(p *proxy.Proxy, held map[string]bool) string {
	phase := phaseOf(p)
	if len(held) > 0 && phase == string(proxy.Ready) && held[p.Key.String()] {
		return string(inCooldown)
	}
	return phase
}

// rank returns the position of a phase in urgency. Unknown phases sort first.
func rank(phase string) int { return slices.Index(urgency[:], proxy.Phase(phase)) }

func headline(ready, total int) string {
	switch {
	case total == 0:
		return "No proxies yet"
	case total == 1 && ready == 1:
		return "The proxy is ready"
	case total == 1:
		return "The proxy is not ready"
	case ready == total:
		return "All " + grouped(total) + " proxies are ready"
	case ready == 1:
		return "1 of " + grouped(total) + " proxies is ready"
	case ready == 0:
		return "None of " + grouped(total) + " proxies is ready"
	}
	return grouped(ready) + " of " + grouped(total) + " proxies are ready"
}

// tone returns the CSS class that gives a phase its colour and shape.
func tone(phase string) string {
	switch proxy.Phase(phase) {
	case proxy.Ready:
		return "good"
	case proxy.Unhealthy, proxy.Failed:
		return "bad"
	case proxy.Deleting:
		return "idle"
	}
	return "busy"
}

// figures returns the headline numbers.
func (a *api) figures(s summary, active map[string]int) []figure {
	open := 0
	for _, n := range active {
		open += n
	}
	slices.Sort(s.latencies)
	var figures []figure
	if a.ActiveLeases != nil {
		figures = append(figures, figure{"Open leases", grouped(open), "of " + grouped(s.capacity)})
	}
	if n := len(s.latencies); n > 0 {
		value, unit, _ := strings.Cut(millis(s.latencies[n/2]), " ")
		figures = append(figures, figure{"Median latency", value, unit})
	}
	if s.observed > 0 {
		figures = append(figures, figure{"Exits", grouped(len(s.exits)), "of " + rangeOf(0, s.observed, s.observed)})
	}
	if a.Cooldowns != nil {
		figures = append(figures, figure{Name: "Cooldowns", Value: grouped(a.Cooldowns())})
	}
	return figures
}

// tallies counts the proxies by phase, least urgent first.
func (q fleetQuery) tallies(s summary) []tally {
	var all []tally
	var parts []float64
	for i := len(urgency) - 1; i >= 0; i-- {
		phase := urgency[i]
		n := s.phases[phase]
		if n == 0 && q.phase != string(phase) {
			continue
		}
		all = append(all, tally{
			Phase: string(phase), Tone: tone(string(phase)), Count: grouped(n),
			Href: fleetQuery{phase: string(phase), text: q.text}.href(), Current: q.phase == string(phase),
		})
		parts = append(parts, float64(n))
	}
	layOut(all, parts)
	return all
}

// layOut divides the bar among the tallies, with a minimum width so that each is visible.
func layOut(all []tally, parts []float64) {
	var sum float64
	for _, n := range parts {
		sum += n
	}
	var whole float64
	for i, n := range parts {
		if n > 0 {
			parts[i] = max(n, sum/150)
		}
		whole += parts[i]
	}
	left := 0.0
	for i, n := range parts {
		all[i].Left, all[i].Width = percent(left), percent(n/max(whole, 1))
		left += n / max(whole, 1)
	}
}

func percent(part float64) string { return strconv.FormatFloat(part*100, 'f', 2, 64) + "%" }
