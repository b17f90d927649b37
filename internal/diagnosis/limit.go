package diagnosis

import (
	"fmt"
	"time"

	"github.com/proxyfleet/fleet/traffic"
)

// rareShare is the part of the requests, one in so many, below which refusals and late answers cost nothing worth a finding.
const rareShare = 50

// stalledAfter is the time without a page after which the learned pace says nothing about the pages to come.
const stalledAfter = 15 * time.Second

// limit finds a site whose limit holds the crawl back now.
func (f *Facts) limit() finding {
	m := f.Minute
	if !f.isLimited() {
		return finding{}
	}
	one, evidence := f.scopeOfLimit(), f.paceEvidence()
	if one.Kind == "limit_per_address" {
		evidence += f.yield()
	}
	if one.Evidence = evidence + " " + one.Evidence; f.stalled() || lossShare*(m.lost()+m.unserved()) > m.requests() {
		one.state = traffic.Failing
	}
	return one
}

func (f *Facts) isLimited() bool {
	m := f.Minute
	paced := f.Interval > 0 && (f.waitsLong() || m.Refusals >= several)
	frequent := m.Limits >= several && rareShare*m.Limits >= m.requests()
	allResting := m.Limits > 0 && f.usable() == 0 && f.Cooling > len(f.Banned)+len(f.Unreached)
	return paced || frequent || allResting
}

func (f *Facts) stalled() bool {
	return f.Series.Refusals > 0 && f.Now.Sub(f.Series.Since) >= stalledAfter
}

func (f *Facts) paceEvidence() string {
	m := f.Minute
	text := "The last minute had " + count(m.pages(), "page", "pages") +
		choose(m.refusals() > 0, " and "+count(m.refusals(), "refusal", "refusals")+".", ", and requests wait after earlier refusals.")
	switch {
	case f.stalled():
		return text + " The site has refused every attempt for " + span(f.Now.Sub(f.Series.Since)) + "."
	case f.Interval > 0:
		return text + " The learned pace is one request in " + span(f.Interval) + " for each address."
	}
	return text
}

// yield says what the fleet can get. The learned pace keeps trying shorter intervals, so it counts only as far as pages bear it out.
func (f *Facts) yield() string {
	const headroom = 1.1
	proxies := f.Healthy - len(f.Banned) - len(f.Unreached)
	if f.Interval < time.Minute/2 { // each proxy that the crawl can get has had a request
		proxies = min(proxies, f.Used)
	}
	if f.Interval == 0 || f.stalled() || proxies <= 0 || f.Used == 0 || f.Span == 0 {
		return ""
	}
	each := min(1/f.Interval.Minutes(), headroom*float64(f.Minute.pages())/f.Span.Minutes()/float64(min(f.Used, proxies)))
	return fmt.Sprintf(" With %s, the fleet can get about %.0f pages a minute.", count(proxies, "proxy", "proxies"), float64(proxies)*each)
}

func (f *Facts) scopeOfLimit() finding {
	s := f.Scope
	switch {
	case s.isShared() && s.uneven:
		return found(traffic.Slowed, "limit_per_network", f.site()+" limits some addresses together",
			"Some addresses are refused after far fewer pages than others get, as if the site counted by network.",
			"More addresses would help only if they are in other networks than the present ones.")
	case s.isShared():
		return found(traffic.Slowed, "limit_in_total", f.site()+" limits "+choose(s.widespread, "all", "several")+" addresses together",
			"It refuses addresses that have had fewer pages than others that it serves.",
			"More addresses would not help, unless the site counts by network and they are in another one. It may count by login or key: "+
				"crawl at this rate, or ask it for a higher limit.")
	case s.isOwn():
		return found(traffic.Slowed, "limit_per_address", f.site()+" limits each address",
			"It refuses the addresses that have had the most pages, and goes on serving the others.", f.moreAddresses())
	case s.seemsShared():
		return found(traffic.Slowed, "limit", f.site()+" seems to limit all addresses together",
			"It has refused all addresses at the same time, although some had had fewer pages than others.",
			"More addresses would probably not help: add only a few, and see whether the pages a minute rise.")
	case s.seemsOwn():
		return found(traffic.Slowed, "limit", f.site()+" seems to limit each address",
			"It has refused the addresses after about the same number of pages, but a common limit is not ruled out yet.",
			"More addresses would probably help: add a few, and see whether the pages a minute rise.")
	}
	return found(traffic.Slowed, "limit", f.site()+" limits the rate",
		"It is not yet known whether the site counts each address or all together.",
		"More addresses help only if it counts each one: add a few, and see whether the pages a minute rise.")
}

func (f *Facts) moreAddresses() string {
	if idle := f.usable() - f.Used; 4*idle >= f.Healthy && idle > 0 && f.Interval < time.Minute/2 {
		return fmt.Sprintf("More addresses would help, but the crawl uses only %d of %d proxies. "+
			"Unless its selector or their role as fallbacks excludes the others, give it more sessions first.", f.Used, f.Healthy)
	}
	return "More addresses would help: add proxies, or enlarge the pool. The fleet keeps the pace by itself."
}

// delays finds late answers that the fleet does not take for a limit, or not yet.
func (f *Facts) delays(limited bool) finding {
	m := f.Minute
	if limited || m.Late < 2*several || rareShare*m.Late < m.Requests {
		return finding{}
	}
	return found(traffic.Slowed, "late_answers", "Some answers of "+f.site()+" come late",
		fmt.Sprintf("In the last minute, %d attempts took many times the usual time, and were given up for another proxy.", m.Late),
		"The site may slow down addresses that ask too often: crawl more slowly, or add proxies. If it is always the same proxies, replace them.")
}

// banned finds the proxies that are out of use for a long time.
func (f *Facts) banned() finding {
	n := len(f.Banned)
	if n == 0 || f.Minute.requests() == 0 && f.usable() > 0 {
		return finding{}
	}
	served, next := 0, f.Banned[0].Until
	for _, p := range f.Banned {
		if p.Served {
			served++
		}
		if p.Until.Before(next) {
			next = p.Until
		}
	}
	one := found(traffic.Slowed, "banned", fmt.Sprintf("%s has banned %d of %s", f.site(), n, count(max(n, f.Healthy), "proxy", "proxies")),
		fmt.Sprintf("In cooldown: %s. The next one is tried again in %s.", names(f.Banned), span(next.Sub(f.Now))),
		`Replace the proxies that stay banned, if the others are too few. "proxyfleet get cooldowns" lists them.`)
	if f.usable() == 0 {
		one.state, one.Cause = traffic.Failing, f.site()+" has no proxy left"
	}
	if 2*served > n {
		one.Evidence += " The site had served " + choose(n == 1, "it", "them") + " before."
		one.Remedy = "Crawl more slowly, with an interval in the rule of the target: at this pace, new proxies may be banned too. " +
			`"proxyfleet cooldown clear" ends the cooldowns.`
	}
	return one
}
