package diagnosis

import (
	"fmt"
	"time"

	"github.com/proxyfleet/fleet/traffic"
)

// rareShare is the part of the requests, one in so many, below which late answers cost nothing worth a finding.
const rareShare = 50

// stalledAfter is the time without a page after which refusals are more than a rest.
const stalledAfter = 15 * time.Second

// limit finds a site whose limit holds the crawl back now. Refusals alone show none: they may be chance, bad URLs or an outage.
func (f *Facts) limit() (one finding) {
	m, learned := f.Minute, f.Learned
	held := learned.Confirmed && f.waitsForTarget()
	switch {
	case f.quotaHolds():
		one = f.quota()
	case held && learned.AtOnce > 0:
		one = found(traffic.Slowed, "limit_at_once", f.site()+" limits the requests at once",
			fmt.Sprintf("The fleet keeps %s under way for each address. %s", count(learned.AtOnce, "request", "requests"), unknownScope), tryAddresses)
	case held && learned.Interval > 0:
		one = f.rate()
	default:
		return finding{}
	}
	one.Evidence = f.progress() + " " + one.Evidence
	if f.stalled() || lossShare*(m.lost()+m.unserved()) > m.requests() {
		one.state = traffic.Failing
	}
	return one
}

// slowdown finds a pace that holds the crawl back, and is not known to help.
func (f *Facts) slowdown() finding {
	var pace string
	switch l := f.Learned; {
	case !f.waitsForTarget():
		return finding{}
	case l.Interval > f.Rule.Interval:
		pace = "one request in " + span(l.Interval)
	case l.AtOnce > 0:
		pace = count(l.AtOnce, "request", "requests") + " at once"
	default:
		return finding{}
	}
	return found(traffic.Slowed, "slowdown", "The fleet has slowed down after refusals of "+f.site(),
		fmt.Sprintf("%s Each address may send %s. It is not yet known whether that lowers the refusals.", f.progress(), pace),
		"Let the crawl go on. The fleet speeds up again unless the refusals return.")
}

func (f *Facts) stalled() bool {
	return f.Series.Refusals > 0 && f.Now.Sub(f.Series.Since) >= stalledAfter
}

func (f *Facts) progress() string {
	m := f.Minute
	text := "The last minute had " + count(m.pages(), "page", "pages") + " and " + count(m.refusals(), "refusal", "refusals") + "."
	if f.stalled() {
		text += " The site has refused every attempt for " + span(f.Now.Sub(f.Series.Since)) + "."
	}
	return text
}

const (
	unknownScope = "It is not known whether the site counts each address or all together."
	tryAddresses = "More addresses help only if it counts each one: add a few, and see whether the pages a minute rise."
	noAddresses  = "More addresses would not help, unless the site counts by network and they are in another one. It may count by login or key: " +
		"crawl at this rate, or ask it for a higher limit."
)

// rate describes a learned pace that has lowered the refusals.
func (f *Facts) rate() finding {
	s, pace := f.Scope, "The learned pace is one request in "+span(f.Learned.Interval)+" for each address. "
	switch {
	case s.isShared() && s.uneven:
		return found(traffic.Slowed, "limit_per_network", f.site()+" limits some addresses together",
			pace+"Some addresses are refused after far fewer pages than others get, as if the site counted by network.",
			"More addresses would help only if they are in other networks than the present ones.")
	case s.isShared():
		return found(traffic.Slowed, "limit_in_total", f.site()+" limits "+choose(s.widespread, "all", "several")+" addresses together",
			pace+"The site refuses addresses that have had fewer pages than others that it serves.", noAddresses)
	case s.isOwn():
		return found(traffic.Slowed, "limit_per_address", f.site()+" limits each address",
			pace+f.yield()+"The site refuses the addresses that have had the most pages, and goes on serving the others.", f.moreAddresses())
	}
	return found(traffic.Slowed, "limit", f.site()+" limits the rate", pace+unknownScope, tryAddresses)
}

// yield says what the fleet can get. The learned pace keeps trying shorter intervals, so it counts only as far as pages bear it out.
func (f *Facts) yield() string {
	const headroom = 1.1
	proxies := f.Healthy - len(f.Banned) - len(f.Unreached)
	if f.usesAllItCan() {
		proxies = min(proxies, f.Used)
	}
	if f.stalled() || proxies <= 0 || f.Used == 0 || f.Span == 0 {
		return ""
	}
	each := min(1/f.Learned.Interval.Minutes(), headroom*float64(f.Minute.pages())/f.Span.Minutes()/float64(min(f.Used, proxies)))
	return fmt.Sprintf("With %s, the fleet can get about %.0f pages a minute. ", count(proxies, "proxy", "proxies"), float64(proxies)*each)
}

// usesAllItCan reports whether each proxy that the crawl can get has had a request in the last minute.
func (f *Facts) usesAllItCan() bool {
	return f.Learned.Interval > 0 && f.Learned.Interval < time.Minute/2
}

func (f *Facts) moreAddresses() string {
	if idle := f.usable() - f.Used; 4*idle >= f.Healthy && idle > 0 && f.usesAllItCan() {
		return fmt.Sprintf("More addresses would help, but the crawl uses only %d of %d proxies. "+
			"Unless its selector or their role as fallbacks excludes the others, give it more sessions first.", f.Used, f.Healthy)
	}
	return "More addresses would help: add proxies, or enlarge the pool. The fleet keeps the pace by itself."
}

// delays finds late answers, unless a limit explains them.
func (f *Facts) delays(limited bool) finding {
	m := f.Minute
	if limited || m.Late < 2*several || rareShare*m.Late < m.Requests {
		return finding{}
	}
	return found(traffic.Slowed, "late_answers", "Some answers of "+f.site()+" come late",
		fmt.Sprintf("In the last minute, %d attempts took many times the usual time, and were given up for another proxy.", m.Late),
		"These pages may just be slow. If they are quick from another address, the site may slow down those that ask too often: "+
			"crawl more slowly, or add proxies. If it is always the same proxies, replace them.")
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
