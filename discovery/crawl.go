package discovery

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/amount"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

const (
	crawlRows = 6  // of targets and of the worst proxies, so that they fit the first screen
	maxName   = 64 // characters of a target

	// A crawl works if this share of its requests succeeds, and they wait less than this many milliseconds.
	goodShare = 0.9
	longWait  = 1000
)

// crawl is the part of the fleet's page that shows the traffic.
type crawl struct {
	// Verdict and Cause are empty if there were no requests just now.
	Verdict, Cause string
	Figures        []figure
	Chart          *chart // nil if the last hour had no requests
	Window         string // of the two tables
	Targets        []crawlTarget
	MoreTargets    int
	Worst          []worstProxy
}

type crawlTarget struct {
	Name, Tone, Success, Rate, Learned, Usable, Bytes string

	recent    traffic.Counts
	exhausted bool // all healthy proxies are in cooldown for it
}

type worstProxy struct {
	Name, Href, Success, Attempts string
	Why                           why
}

func (a *api) crawl(available lease.Availability, ready int) (c crawl) {
	s := a.counted()
	if s.Since.IsZero() {
		return c
	}
	if hour := sum(s.Minutes[:]); hour != (traffic.Counts{}) {
		c.Chart, c.Figures = new(chartOf(s.Minutes[:])), []figure{
			{Name: "Pages, 1 h", Value: grouped(hour.Successes)},
			{Name: "Success, 1 h", Value: cmp.Or(amount.Share(hour.Successes, hour.Requests), "–")},
			sizeFigure("Traffic, 1 h", hour.Sent+hour.Received),
		}
	}
	targets := a.crawlTargets(s, available)
	c.Window, c.Targets, c.MoreTargets = span(time.Since(s.RecentSince)), firstN(targets, crawlRows), max(0, len(targets)-crawlRows)
	c.Worst = showEach(a.Traffic.Worst(crawlRows-1), a.worstProxy)
	c.Verdict, c.Cause = judgeCrawl(sum(s.Minutes[len(s.Minutes)-2:]), targets, ready)
	return c
}

func sum(all []traffic.Counts) (total traffic.Counts) {
	for _, c := range all {
		total = total.Plus(c)
	}
	return total
}

func sizeFigure(name string, bytes int64) figure {
	value, unit, _ := strings.Cut(amount.Bytes(bytes), " ")
	return figure{name, value, unit}
}

func works(c traffic.Counts) bool { return float64(c.Successes) >= goodShare*float64(c.Requests) }

// judgeCrawl says how the requests of the last two minutes have fared, and why.
func judgeCrawl(now traffic.Counts, targets []crawlTarget, ready int) (verdict, cause string) {
	succeed := amount.Share(now.Successes, now.Requests) + " of the requests succeed now"
	switch {
	case len(targets) > 0 && targets[0].exhausted:
		return targets[0].Name + " has no proxy left", "Every healthy proxy is in cooldown for it. Crawl it more slowly, or add proxies."
	case now.Requests == 0, ready == 0: // the headline of the fleet says more
		return "", ""
	case !works(now):
		return "The crawl is losing pages", succeed + ". " + causeOfLoss(now) + mainLoser(targets)
	case meanWait(now) >= longWait:
		return "The crawl is working, but waits", succeed + ", after waiting " + millis(meanWait(now)) + " for a proxy or for the pace of their target."
	case 2*now.Tunneled > now.Successes:
		return "The sites answer", succeed + ", but in tunnels a ban looks like a page. With --gateway-inspect, the gateway tells them apart."
	}
	return "The crawl is working", succeed + "."
}

// lost returns how many requests got no page.
func lost(c traffic.Counts) int64 { return c.Requests - c.Successes }

// mainLoser returns a sentence about the first target if it has most of the recent losses, or "".
func mainLoser(targets []crawlTarget) string {
	var all int64
	for _, t := range targets {
		all += lost(t.recent)
	}
	if all == 0 || targets[0].Name == traffic.Other || 2*lost(targets[0].recent) <= all {
		return ""
	}
	return " Most lost pages are those of " + targets[0].Name + "."
}

func causeOfLoss(c traffic.Counts) string {
	switch {
	case 2*c.Unserved >= lost(c):
		return "Most others find no free proxy. The log of the server says why."
	case 2*(c.Bans+c.RateLimits) >= lost(c):
		return "Sites ban proxies or limit their rate. Crawl more slowly, or add proxies."
	}
	return "Most others fail at the proxy or at the site. The access log has the result of each."
}

// crawlTargets returns the targets with recent traffic or without a proxy: the latter first, then by their urgency.
func (a *api) crawlTargets(s traffic.Summary, available lease.Availability) (rows []crawlTarget) {
	recent := map[string]traffic.Counts{}
	for name := range available.Cooling {
		if name != "" && available.Usable(name) == 0 {
			recent[name] = traffic.Counts{}
		}
	}
	for _, t := range s.Targets {
		if t.Recent != (traffic.Counts{}) {
			recent[t.Name] = t.Recent
		}
	}
	learned, minutes := a.learnedPaces(), max(time.Since(s.RecentSince), time.Second).Minutes()
	for name, c := range recent {
		row := crawlTargetOf(name, c, available)
		row.Rate, row.Learned = grouped(int64(float64(c.Successes)/minutes+0.5)), learned[name]
		rows = append(rows, row)
	}
	slices.SortFunc(rows, func(a, b crawlTarget) int {
		return cmp.Or(cmp.Compare(a.place(), b.place()), cmp.Compare(b.urgency(), a.urgency()), cmp.Compare(a.Name, b.Name))
	})
	return rows
}

// urgency weighs lost pages so that a target that fails altogether ranks with one that works and is ten times as busy.
func (t crawlTarget) urgency() int64 { return t.recent.Successes + 10*lost(t.recent) }

func (t crawlTarget) place() int {
	switch {
	case t.exhausted:
		return 0
	case t.Name == traffic.Other:
		return 2
	}
	return 1
}

func crawlTargetOf(name string, c traffic.Counts, available lease.Availability) crawlTarget {
	t := crawlTarget{
		Name: clip(name, maxName), Tone: "good", Success: amount.Share(c.Successes, c.Requests), Bytes: amount.Bytes(c.Sent + c.Received), recent: c,
	}
	if usable := available.Usable(name); available.Cooling != nil && name != traffic.Other {
		t.Usable, t.exhausted = grouped(usable)+" of "+grouped(available.Healthy), usable == 0 && available.Healthy > 0
	}
	if t.exhausted || 2*c.Successes < c.Requests {
		t.Tone = "bad"
	} else if !works(c) {
		t.Tone = "busy"
	}
	return t
}

func (a *api) learnedPaces() map[string]string {
	paces := map[string]string{}
	if store, ok := a.Leases.(targetStore); ok {
		for _, p := range store.Paces() {
			paces[p.Target] = millis(p.Interval.Milliseconds())
		}
	}
	return paces
}

func (a *api) worstProxy(r traffic.Row) worstProxy {
	namespace, name, _ := strings.Cut(r.Name, "/")
	return worstProxy{
		Name: strings.TrimPrefix(r.Name, "default/"), Href: "./proxies/" + url.PathEscape(namespace) + "/" + url.PathEscape(name),
		Success: amount.Share(r.Recent.Successes, r.Recent.Attempts()), Attempts: grouped(r.Recent.Attempts()), Why: a.whyHeld(r.Name),
	}
}

// whyHeld names the longest cooldown of a proxy, or its suspension, if there is any.
func (a *api) whyHeld(key string) why {
	store, ok := a.Leases.(coolingStore)
	if !ok {
		return why{}
	}
	view := store.View(key)
	if !view.SuspendedUntil.IsZero() {
		return why{Reason: "Suspended after failures", Left: span(time.Until(view.SuspendedUntil))}
	}
	cooling := slices.DeleteFunc(view.Cooldowns, func(c lease.Cooldown) bool { return c.HalfOpen })
	if len(cooling) == 0 {
		return why{}
	}
	longest := slices.MaxFunc(cooling, func(a, b lease.Cooldown) int { return a.Until.Compare(b.Until) })
	w := why{Reason: clip(cmp.Or(longest.Target, "All targets"), maxName), Left: span(time.Until(longest.Until))}
	if len(cooling) > 1 {
		w.Message = fmt.Sprintf("and %d more", len(cooling)-1)
	}
	return w
}
