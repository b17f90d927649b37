package page

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/limit"
	"github.com/proxyfleet/fleet/internal/text/amount"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// cooldownRows bounds the cooldowns on the page of a target.
const cooldownRows = 50

// Target has the facts that the page of a target shows.
type Target struct {
	Name      string
	Diagnosis traffic.Diagnosis
	Traffic   traffic.Counts
	// Parts has what is learned about each part, by its name.
	Parts     map[string]lease.LearnedPace
	Cooldowns []lease.CooldownInfo
	// Labels is as in [Fleet].
	Labels func(proxies ...string) []string
}

type targetPage struct {
	frame
	Target, State, Tone, Summary string
	Findings                     findings
	Figures                      []figure
	Failures                     []failureRow
	Parts                        []partRow
	Cooldowns                    []targetCooldown
	MoreCooldowns                int
}

type failureRow struct{ Party, Count, Meaning string }

type partRow struct{ Name, Pace, AtOnce, Quota string }

type targetCooldown struct {
	proxyLink
	Cause, Client string
	Until         moment
}

// targetHref returns the link from the fleet's page to that of a target, or "" if it has none.
func targetHref(name string) string {
	if name == "" || name == traffic.Other || strings.Trim(name, ".") == "" {
		return ""
	}
	return "./targets/" + url.PathEscape(name)
}

// Target answers with the page of a target. root is the relative path to the fleet's page.
func (r *Renderer) Target(w http.ResponseWriter, root string, t *Target) error {
	d, c := t.Diagnosis, t.Traffic
	view := &targetPage{
		frame:  frame{Title: clip(t.Name, maxName), Root: root, Refresh: 5},
		Target: clip(t.Name, 256), State: string(cmp.Or(d.State, traffic.Idle)), Tone: toneOf(d.State), Summary: d.Summary,
		Figures: []figure{
			{Name: "Pages", Value: grouped(c.Pages())}, {Name: "Assets", Value: grouped(c.Assets)}, {Name: "In tunnels", Value: grouped(c.Tunneled)},
			{Name: "Refusals", Value: grouped(c.Bans + c.RateLimits)}, sizeFigure("Traffic", c.Sent+c.Received),
		},
		Failures: failuresOf(c), Parts: t.partRows(), Cooldowns: t.cooldownRows(root), MoreCooldowns: max(0, len(t.Cooldowns)-cooldownRows),
	}
	for _, one := range d.Findings {
		view.Findings.Others = append(view.Findings.Others, shownFinding{one, view.Tone})
	}
	return r.write(w, http.StatusOK, "target.html", view)
}

func failuresOf(c traffic.Counts) []failureRow {
	row := func(party string, n int64, meaning string) failureRow {
		count := grouped(n)
		if n > 0 {
			count += " (" + amount.Share(n, c.Requests) + ")"
		}
		return failureRow{party, count, meaning}
	}
	return []failureRow{
		row("Site", c.FailedAtSite, "The last attempt got a refusal or a server error."),
		row("Proxy", c.FailedAtProxy, "The last attempt did not get through, or its response broke off."),
		row("Gateway", c.Unserved, "No proxy was free in time, so nothing was sent."),
		row("Client", max(0, c.Requests-c.Successes-c.FailedAtSite-c.FailedAtProxy-c.Unserved), "The client left before the end."),
	}
}

func (t *Target) partRows() (rows []partRow) {
	for _, name := range slices.Sorted(maps.Keys(t.Parts)) {
		p := t.Parts[name]
		row := partRow{Name: describePart(name), Pace: millis(p.Interval.Milliseconds()), Quota: quotaOf(p.Quota)}
		if p.AtOnce > 0 {
			row.AtOnce = grouped(p.AtOnce)
		}
		rows = append(rows, row)
	}
	return rows
}

// describePart names a part for people. The store does not know which URLs it has.
func describePart(name string) string {
	name, outside := strings.CutSuffix(name, limit.OutsideMark)
	switch name {
	case "":
		name = "Pages"
	case limit.AssetPart:
		name = "Assets"
	default:
		name = "Quota " + clip(name, maxName)
	}
	if outside {
		name += ", other hosts or folders"
	}
	return name
}

// cooldownRows returns those that end last.
func (t *Target) cooldownRows(root string) (rows []targetCooldown) {
	all := slices.SortedStableFunc(slices.Values(t.Cooldowns), func(a, b lease.CooldownInfo) int { return b.Until.Compare(a.Until) })
	all = firstN(all, cooldownRows)
	for i, label := range t.Labels(showEach(all, func(c lease.CooldownInfo) string { return c.Key })...) {
		link := proxyLink{label, root + (&url.URL{Path: "proxies/" + all[i].Key}).String()}
		rows = append(rows, targetCooldown{link, strings.ReplaceAll(string(all[i].Outcome), "_", " "), clip(all[i].Owner, maxName), at(all[i].Until)})
	}
	return rows
}

func quotaOf(q lease.Quota) string {
	if q.Limit == 0 {
		return ""
	}
	text := grouped(q.Remaining) + " of " + grouped(q.Limit) + " left"
	if q.Reset > 0 {
		text += ", renewed in " + span(max(q.Reset, time.Second))
	}
	return text
}
