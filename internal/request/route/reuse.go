package route

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

// Reuse says through which proxies a connection may serve several requests. Package leasehttp documents its values.
type Reuse string

// Validate returns an error that completes the name of the setting, or nil.
func (r Reuse) Validate() error {
	if !slices.Contains([]Reuse{"", "addresses", "all", "off"}, r) {
		return fmt.Errorf("must be addresses, all or off, not %.64q", r)
	}
	return nil
}

// allows reports whether a request may share a connection through a proxy.
func (r Reuse) allows(e lease.Endpoint, req *http.Request, sticky bool) bool {
	switch {
	case r == "off", needsOwnConnection(req):
		return false
	case r == "addresses":
		return !e.Rotating && net.ParseIP(e.Host) != nil && survivesStale(req)
	}
	return sticky || hasOneExit(e) || (r == "all" && !e.Rotating)
}

// hasOneExit reports whether a new connection would have the same exit. A host name often stands for many.
func hasOneExit(e lease.Endpoint) bool {
	return !e.Rotating && (e.ConstantExit || net.ParseIP(e.Host) != nil)
}

// needsOwnConnection reports whether a request logs the whole connection in, or takes it over.
func needsOwnConnection(r *http.Request) bool {
	scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return r.Header["Upgrade"] != nil || strings.EqualFold(scheme, "NTLM") || strings.EqualFold(scheme, "Negotiate")
}

// survivesStale reports whether a request is simply sent again if its connection turns out to be closed.
func survivesStale(r *http.Request) bool { return replayable(r) && !hasBody(r) }

// linkKey has everything in which two requests must agree to share a connection.
type linkKey struct {
	proxy, incarnation string
	url                string // of the proxy, with its login
	tls                lease.TLS
	scheme, host       string // of the site
	address            string // see Request.Address
	client, session    string // a site must not see two of either on one connection
	direct             bool   // see exchange.direct
}

// takeLink gives the exchange an idle link, or a new one.
func (x *exchange) takeLink() {
	rt, granted, asked := x.route.rt, &x.attempt.lease.Lease, &x.route.request
	key := linkKey{proxy: x.attempt.Proxy}
	reusable := rt.cfg.Reuse.allows(granted.Proxy, x.request, asked.Session != "")
	if replayable(x.request) && !x.attempt.mayResend(x.request) { // net/http would resend it if the connection is stale
		reusable = false
	}
	if reusable {
		key = linkKey{
			x.attempt.Proxy, granted.Incarnation, granted.Proxy.RevealURL().String(), granted.Proxy.TLS,
			x.request.URL.Scheme, x.request.URL.Host, asked.Address, asked.Client, asked.Session, x.direct(),
		}
		x.link = x.idleLink(key)
	}
	if x.link == nil {
		x.slot.makeRoom()
		x.link = &link{key: key, reusable: reusable, keepAlives: &rt.keepAlives, peer: x.peer()}
	}
	x.link.begin(x)
}

// idleLink takes a link out of the pool, or returns nil.
func (x *exchange) idleLink(key linkKey) *link {
	rt := x.route.rt
	l := rt.pool.take(key)
	switch {
	case l == nil, survivesStale(x.request):
		return l
	case rt.keepAlives.isFresh(x.ctx, l, x.expectedSpacing()):
		return l
	case rt.keepAlives.watch(l):
		rt.pool.put(l, &x.attempt.lease.Proxy)
	default:
		l.close()
	}
	return nil
}

// returnLink keeps the link of an exchange that has ended, or closes it.
func (x *exchange) returnLink(how ending) {
	defer x.slot.release()
	if !x.link.reusable || !x.leavesConnection(how) {
		x.cancel(net.ErrClosed) // first, because closing a transport may wait for its dial
		x.link.close()
		return
	}
	x.link.rest(x.began.Add(time.Duration(x.connected.Load())), x.arrival.took)
	x.route.rt.pool.put(x.link, &x.attempt.lease.Proxy)
}

// leavesConnection reports whether the connection may serve further requests. After a fault it may not, because a proxy may choose
// another exit for a new one.
func (x *exchange) leavesConnection(how ending) bool {
	a := x.attempt
	if a.pending || x.failure != nil || x.resp == nil || x.resp.Close || x.resp.StatusCode == http.StatusSwitchingProtocols {
		return false
	}
	if a.Evidence.Succeeded() {
		return how == complete
	}
	return (how == complete || x.resp.Body == nil) && a.keepsAddress() && x.route.rt.cfg.Reuse != "all"
}

// keepsAddress reports whether a new connection would not help an attempt that has got no page.
func (a *attempt) keepsAddress() bool {
	return a.Evidence != blame.Unanswered && (a.fault == "" || a.fault == lease.RateLimited) && hasOneExit(a.lease.Proxy)
}
