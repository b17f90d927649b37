package leasehttp

import "net/http"

// result is what remains of an attempt. The context of its response's Request carries it.
type result struct {
	held    *held
	verdict Verdict
}

type resultKey struct{}

// resultOf returns the result of the attempt that got a response, or nil.
func resultOf(resp *http.Response) *result {
	if resp == nil || resp.Request == nil {
		return nil
	}
	r, _ := resp.Request.Context().Value(resultKey{}).(*result)
	return r
}

// Served returns the name of the proxy through which a response came, as namespace/name. It is empty for a response that did
// not come from a [Transport], or whose Request was removed.
func Served(resp *http.Response) string {
	if r := resultOf(resp); r != nil {
		return nameOf(r.held.lease.Proxy)
	}
	return ""
}

// VerdictOf returns the verdict of [Config.Classify] on a response. When no other proxy does better, the caller gets the last
// response, which may be a block page with status 200: its Outcome is then [lease.Banned]. The verdict is zero for a response
// that did not come from a [Transport].
func VerdictOf(resp *http.Response) Verdict {
	if r := resultOf(resp); r != nil {
		return r.verdict
	}
	return Verdict{}
}
