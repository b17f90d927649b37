package diagnosis

import (
	"fmt"
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/traffic"
)

const (
	// several is how often something must happen before it is more than chance.
	several = 3
	// A site that has served the crawl refuses it everywhere after longSeries refusals in a row. Without a login that may be locked, that
	// takes longBlock as well: a run of private URLs, an outage and the block after a limit all end sooner.
	longSeries, longBlock = 10, 2 * time.Minute
	// lossShare is the part of the requests, one in so many, whose loss is a finding.
	lossShare = 10
)

// blockPage finds answers that the crawler takes for pages, and the request path suspects.
func (f *Facts) blockPage() finding {
	m, s := f.Minute, f.Suspect
	if m.Suspected == 0 {
		return finding{}
	}
	what, field := "the same small page, which has no title", ""
	switch {
	case s.Redirect != "":
		what, field = "a redirect to "+s.Redirect, "blockedRedirect="+ruleText(s.Redirect)
	case s.Title != "":
		what = fmt.Sprintf("the same small page, with the title “%s”", s.Title)
	}
	if s.Text != "" {
		field = "blockedText=" + ruleText(s.Text)
	}
	one := found(traffic.Failing, "block_page", f.site()+" may be sending a block page",
		fmt.Sprintf("Many different URLs get %s (status %d): at least %d of the last %d answers.",
			what, s.Status, m.Suspected, max(m.Suspected, m.answered())),
		"Look at one of them. If it is a block page, give it a sign: the fleet then slows down and tries another proxy.")
	if field == "" || s.Redirect == "/" {
		one.Remedy += " The sign is blockedText in the rule of the target, with words that only this page has."
		return one
	}
	return f.withRule(one, field)
}

// boundLogin finds a site that ties its cookies or keys to one address.
func (f *Facts) boundLogin() finding {
	m := f.Moves
	frequent := !m.Past && (m.Denied >= several || f.Series.Refusals >= several)
	// A 403 counts as a ban, so the moves end once only the address of the login is left.
	cornered := m.Accepted == 0 && !m.Session && len(f.Banned) > 1 && f.usable() == 1
	if m.Denied <= m.Accepted || !frequent && !cornered || f.Minute.requests() == 0 {
		return finding{}
	}
	remedy := "Use one session for each login, so that it stays with one proxy: the user name session=NAME at the gateway, or Session in leasehttp."
	if m.Session {
		remedy = "Give each login a session of its own, and log in again after the session has moved to another proxy."
	}
	if len(f.Banned) > 0 {
		remedy += ` The refusals have put proxies in cooldown, which "proxyfleet cooldown clear" ends.`
	}
	return found(traffic.Failing, "login_bound_to_address", f.site()+" seems to tie a login to one address",
		fmt.Sprintf("Status 401 or 403 has followed %d of %s, in which a cookie or key came through another proxy than before.",
			m.Denied, count(m.Denied+m.Accepted, "change of address", "changes of address")), remedy)
}

// refusedEverywhere finds a site that refuses every request, in a way that no limit explains.
func (f *Facts) refusedEverywhere() finding {
	s, m := f.Series, f.Minute
	if !f.seriesIsTelling() || m.requests() == 0 && f.usable() > 0 {
		return finding{}
	}
	evidence := "It has refused " + f.seriesEvidence()
	who, check := "this client", "Check that the pages are public, and compare the headers of the client with those of a browser."
	if s.Credentials || s.Status == http.StatusUnauthorized {
		who, check = "this client or this login", "Check whether the login has expired, or the account is locked or out of quota."
	}
	if s.Inspected && s.Status != http.StatusUnauthorized {
		check += " With inspection the site sees the TLS handshake of the gateway, which may be the cause: try --gateway-inspect off, or name only other hosts there."
	}
	if s.Fresh >= several {
		return found(traffic.Failing, "client_refused", f.site()+" refuses "+who,
			fmt.Sprintf("%s. It had never served %d of them, so it refuses fresh addresses too.", evidence, s.Fresh),
			"More proxies of this kind would not help. "+check)
	}
	return found(traffic.Failing, "all_refused", f.site()+" refuses every request",
		evidence+". Too few fresh addresses were tried to tell whether it refuses the addresses or "+who+".",
		check+" Try one request from a new address before you add proxies.")
}

func (f *Facts) seriesEvidence() string {
	s := f.Series
	text := fmt.Sprintf("all %d attempts of the last %s, through %s", s.Refusals, span(f.Now.Sub(s.Since)), count(s.Addresses, "proxy", "proxies"))
	if s.Status != 0 {
		text += fmt.Sprint(", most recently with status ", s.Status)
	}
	return text
}

// outage finds a site that serves no address. The request path holds most requests back meanwhile, so few are lost or refused.
func (f *Facts) outage() finding {
	s := f.Series
	everywhere := s.Refusals >= several && s.Addresses >= min(several, f.Used) && f.Minute.refusals()+f.Minute.Errors > 0
	if !everywhere || !f.stalled() {
		return finding{}
	}
	return found(traffic.Failing, "outage", f.site()+" serves no page", "It has refused or failed "+f.seriesEvidence()+".",
		"Check whether the site is down. It may also have blocked the crawl for a while, or a quota may be spent. "+
			"The fleet keeps trying, and continues when the site serves again.")
}

func (f *Facts) seriesIsTelling() bool {
	s, m := f.Series, f.Minute
	switch {
	case s.Refusals < several:
		return false
	case s.Passing && s.Status != http.StatusTooManyRequests && s.Status != 0:
		return false
	case !s.Served:
		return m.lost()+m.Pageless >= several || s.Fresh >= several && f.usable() == 0
	case s.Passing, s.Status == 0, s.Refusals < longSeries, m.lost()+m.Pageless < several:
		return false
	}
	return s.Credentials && f.stalled() || f.Now.Sub(s.Since) >= longBlock
}

// lostPages finds losses that have no better explanation.
func (f *Facts) lostPages() finding {
	m := f.Minute
	if m.lost() < several || lossShare*m.lost() < m.Requests {
		return finding{}
	}
	evidence := fmt.Sprintf("%d of %d requests in the last minute have failed.", m.lost(), m.Requests)
	switch {
	case 2*m.Errors >= m.lost() && m.Errors >= m.Denied:
		return found(traffic.Failing, "site_errors", f.site()+" answers with errors",
			fmt.Sprintf("%s The latest error had status %d.", evidence, f.Status),
			"The site may be overloaded or broken. Crawl it more slowly, or later; the access log has the result of each request.")
	case m.Denied >= m.lost():
		return found(traffic.Failing, "pages_refused", f.site()+" refuses some requests",
			fmt.Sprintf("%s The latest refusal had status %d, and no address is shown to be the cause.", evidence, f.Status),
			"Check whether these pages are private, and whether the site limits the login or key of the client.")
	}
	return found(traffic.Failing, "requests_fail", "Requests for "+f.site()+" fail",
		evidence+" Most got no complete answer, or their client gave up.",
		"The access log (--access-log) has the result of each. Check the timeouts of the client, and whether the host names exist.")
}
