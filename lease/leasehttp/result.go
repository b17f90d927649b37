package leasehttp

import (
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
