package gateway_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/lease"
)

// rest keeps the only proxy from shop.test for some time.
func (f *fixture) rest(length time.Duration) {
	id := must(f.store.Acquire(f.Context(), lease.Request{Target: "shop.test"})).Leases[0].ID
	f.equal("report", f.store.Report(f.Context(), id, lease.Report{Outcome: lease.RateLimited, RetryAfter: length}), nil)
	f.equal("release", f.store.Release(f.Context(), id), nil)
}

func TestAbandonedRequestHoldsUpNoOther(t *testing.T) {
	var o observer
	for _, user := range []string{"", "session=s"} {
		eachKind(t, func(f *fixture, request string) {
			f.working("a")
			f.equal("rule", f.store.SetTargets([]lease.Rule{{Name: "shop.test", Interval: 5 * time.Second}}), nil)
			f.rest(20 * time.Second)
			for range 3 {
				c := f.open()
				go io.WriteString(c, head(user, request))
				advance(3 * time.Second)
				c.Close()
				advance(time.Second)
			}
			f.equal("results", &o.ended, "no_proxy/abandoned/0, no_proxy/abandoned/0, no_proxy/abandoned/0")
			f.equal("wait of the next", took(func() { f.equal("answer", f.ask(user, request), "200 a") }), "8s")
			f.equal("requests to the proxy", strings.Count(f.seen.String(), "shop.test"), 1)
		}, o.observe)
	}
}

func TestAbandonedAttemptIsNoBadRequest(t *testing.T) {
	var o observer
	eachKind(t, func(f *fixture, request string) {
		f.proxy("a", silent)
		c := f.open()
		go io.WriteString(c, head("", request))
		advance(2 * time.Second)
		c.Close()
		advance(time.Second)
		f.equal("result", &o.ended, "canceled/abandoned/1")
	}, o.observe)
}

func TestAbandonedRequestIsNoticedInsideTLS(t *testing.T) {
	var o observer
	eachVersion(t, "wait=5m", func(v visitor) {
		v.working("a")
		v.rest(4 * time.Minute)
		v.Timeout = 3 * time.Second // an end within the first second is a half-close
		began := time.Now()
		resp, err := v.Post(shop, "text/plain", strings.NewReader("a short body"))
		if err == nil { // a client that is closing TLS may still read the refusal that this causes
			resp.Body.Close()
			v.equal("status", resp.StatusCode, http.StatusServiceUnavailable)
		}
		if waited := time.Since(began); waited < v.Timeout {
			v.Fatalf("the request has ended after %v of the rest, with the error %v", waited, err)
		}
		poll.Until(v.T, "the end of the request", func() bool { return o.ended.String() != "" })
		v.equal("result", &o.ended, "no_proxy/abandoned/0")
	}, o.observe)
}

func TestPageThatItsClientHasLeftIsNotCounted(t *testing.T) {
	var o observer
	virtual(t, func(f *fixture) {
		f.proxy("a", endless)
		c := f.open()
		go io.WriteString(c, head("", get))
		f.equal("status", must(http.ReadResponse(c.in, nil)).StatusCode, 200)
		advance(2 * time.Second)
		c.Close()
		f.stop()
		f.equal("result", &o.ended, "canceled//1")
		f.equal("pages", o.ledger.Summary().Total.Pages(), 0)
	}, o.observe)
}

func TestAbandonedImageFailsUnlessItIsABrowsers(t *testing.T) {
	for name, c := range map[string]struct {
		header []string
		failed int
	}{
		"script":                   {nil, 1},
		"script, pasted header":    {[]string{"Sec-Fetch-Dest: document", "Referer: http://shop.test/"}, 1},
		"browser":                  {[]string{"Sec-Fetch-Dest: image"}, 0},
		"browser, URL without TLS": {[]string{"Accept: image/avif,image/webp,*/*", "Referer: http://shop.test/"}, 0},
	} {
		var o observer
		virtual(t, func(f *fixture) {
			f.proxy("a", silent)
			conn := f.open()
			go io.WriteString(conn, head("", get+"1.jpg", c.header...))
			advance(5 * time.Second)
			conn.Close()
			advance(time.Second)
			f.stop()
			total := o.ledger.Summary().Total
			f.equal(name, total.Requests-total.Successes, c.failed)
		}, o.observe)
	}
}
