package route

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/blame"
)

// holdCheck is how soon a request that is held back notices that the site serves its caller again.
const holdCheck = 250 * time.Millisecond

// HeldError means that a request was not sent, because the target has asked its caller to wait for longer than the request may.
type HeldError struct{ RetryAfter time.Duration }

// Error names the cause and the time.
func (e *HeldError) Error() string {
	return fmt.Sprintf("the target limits this client through every proxy that was tried, and has asked it to wait: %v are left", e.RetryAfter.Round(time.Second))
}

// visitOf returns the history of a request.
func (r *Route) visitOf(req *http.Request) blame.Visit {
	keys, cookies := keysOf(req), strings.Join(req.Header["Cookie"], "; ")
	return r.rt.history.Visit(r.request.Target, req.URL.Host, cmp.Or(req.Method, http.MethodGet)+" "+req.URL.String(), blame.Caller{
		Account: r.request.Client + "\n" + keys, Details: cookies + "\n" + req.Header.Get("User-Agent"),
		Credentials: keys != "" || cookies != "", Session: r.request.Session != "",
	})
}

// keysOf returns the headers and parameters of a request that hold a key, judging by their names.
func keysOf(req *http.Request) string {
	var keys []string
	for name, values := range req.Header {
		if namesKey(name) {
			keys = append(keys, values...)
		}
	}
	for parameter := range strings.SplitSeq(req.URL.RawQuery, "&") {
		if name, _, _ := strings.Cut(parameter, "="); name == "key" || namesKey(name) {
			keys = append(keys, parameter)
		}
	}
	slices.Sort(keys)
	return strings.Join(keys, "\n")
}

// namesKey leaves out the keys and tokens that belong to one request, such as Idempotency-Key or page_token.
func namesKey(name string) bool {
	name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
	return name == "authorization" || slices.ContainsFunc([]string{
		"apikey", "api-key", "api-token", "access-key", "access-token", "auth-key", "auth-token", "app-key", "private-token", "subscription-key",
	}, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// holdBack waits for the turn of a caller that the target refuses everywhere. That may be about the caller, so the proxies stay free for
// others. It leaves half of the wait for the lease, unless the site has named a time.
func (r *Route) holdBack(ctx context.Context) error {
	if r.visit == nil || r.rt.cfg.Classify != nil {
		return nil
	}
	for spare := r.request.Wait / 2; ; {
		wait, demanded := r.visit.Hold()
		switch {
		case demanded > r.request.Wait:
			return &HeldError{demanded}
		case wait == 0, demanded == 0 && r.request.Wait <= spare:
			return nil
		}
		for _, a := range r.attempts { // a success after the pause shows only that time has passed
			a.Past.Excused = true
		}
		wait = min(wait, holdCheck, r.request.Wait)
		if r.request.Wait -= wait; !pause.For(ctx, wait) {
			return ctx.Err()
		}
	}
}
