package route

import (
	"net/http"
	"strings"

	"github.com/proxyfleet/fleet/internal/request/blockpage"
	"github.com/proxyfleet/fleet/traffic"
)

// suspect describes the response if it may be a block page, and tells the rotation.
func (x *exchange) suspect() traffic.Suspect {
	r, a := x.route, x.attempt
	look, ok := x.look()
	if !ok {
		return traffic.Suspect{}
	}
	suspect := r.rt.pages.Add(blockpage.Request{Target: r.request.Target, Proxy: a.Proxy, URL: x.request.URL, Session: r.request.Session != ""}, look)
	a.suspected = suspect != traffic.Suspect{}
	if r.compares() && !a.Rotating && (a.suspected || r.follows == "") { // the page behind a suspected redirect is no good one
		r.visit.Looked(a.Proxy, a.suspected)
	}
	return suspect
}

// look returns what the response looks like, which is zero for an ordinary answer. It reports whether the response counts at all.
func (x *exchange) look() (_ blockpage.Look, ok bool) {
	pages := &x.route.rt.pages
	if x.sample != nil {
		if body := x.sample.Bytes(); !blockpage.IsLarge(x.resp.Header, body) || pages.MayReadLarge() {
			defer x.route.rt.decoding.Take(x.resp.Header)()
			return blockpage.LookAtPage(x.resp, body), true
		}
		return blockpage.Look{}, true
	}
	if to, err := x.resp.Location(); err == nil && redirects(x.resp) && x.request.Method != http.MethodPost && pages.MayLook() {
		return blockpage.LookAtRedirect(x.resp.StatusCode, to), true
	}
	return blockpage.Look{}, isPage(x.resp) && !isHTML(x.resp) && pages.MayLook()
}

// isPage reports whether a response is a success with content of its own.
func isPage(resp *http.Response) bool { return resp.StatusCode/100 == 2 }

func isHTML(resp *http.Response) bool {
	return strings.Contains(strings.ToLower(resp.Header.Get("Content-Type")), "html")
}

// takeSample begins to keep the start of a page while the caller reads it, so that looking at it delays nothing.
func (x *exchange) takeSample() {
	method := x.request.Method
	if method != "" && method != http.MethodGet || !isPage(x.resp) || !isHTML(x.resp) || !x.route.rt.pages.MayLook() {
		return
	}
	x.sample = blockpage.NewSample(x.head, x.resp.Body)
	if x.resp.Body != nil {
		x.resp.Body = x.sample
	}
}
