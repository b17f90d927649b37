package leasehttp

import (
	"errors"
	"net/http"

	"github.com/proxyfleet/fleet/internal/request/route"
)

// Served returns the name of the proxy through which a response came, as namespace/name. It is empty for a response that did
// not come from a [Transport], or whose Request was removed.
func Served(resp *http.Response) string {
	proxy, _ := route.Result(resp)
	return proxy
}

// VerdictOf returns the verdict of [Config.Classify], or the default one, on a response. When no other proxy does better, the caller gets the last
// response, which may be a block page with status 200: its Outcome is then [lease.Banned]. The verdict is zero for a response
// that did not come from a [Transport].
func VerdictOf(resp *http.Response) Verdict {
	_, v := route.Result(resp)
	return Verdict(v)
}

// ReportBlocked reports that a response is a block page, such as a CAPTCHA that the crawler has found while parsing. It counts like a
// page with a block-page matcher: comparisons decide whether the proxy, the pace or the URL is the cause. The caller sends the request
// again if it wants the page. The next request of a sticky session then tries another proxy, unless this one had a cookie or key.
//
// Call it within seconds after reading the body; what has not arrived by then is lost. The first report for a target, and one that
// takes over twice as long as earlier ones, come too late for the comparisons. Such a report only starts a cooldown of a second, at most
// once a minute, which may also move a session with a cookie. On a rotating proxy, and with [Config.Classify], each report counts as a ban.
//
// It does nothing for a response that was reported or judged a refusal before. The error says that the response did not come from a
// [Transport], or that its Request was removed.
func ReportBlocked(resp *http.Response) error {
	known := route.ReportBlocked(resp)
	if !known {
		return errors.New("leasehttp: the response did not come from a Transport: pass it with its Request unchanged")
	}
	return nil
}
