package discovery_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/lease"
)

// At shutdown, a waiting client is asked to retry instead of losing its connection.
func TestWaitEndsWithTheProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, err := lease.NewMemory(lease.Config{})
		if err != nil {
			t.Fatal(err)
		}
		ending := make(chan struct{})
		c := config(t)
		c.Leases, c.Ending = store, ending
		time.AfterFunc(time.Second, func() { close(ending) })
		start := time.Now()
		got := serve(t, handler(t, c), request(t, "POST /v1/leases", `{"waitSeconds":60}`))
		want := failure("not_ready", "the server is shutting down or no longer leads: try again")
		if diff := cmp.Diff(want, plain(t, got.Body.String())); got.Code != 503 || got.Header().Get("Retry-After") != "5" || diff != "" {
			t.Errorf("status %d, Retry-After %s (-want +got):\n%s", got.Code, got.Header().Get("Retry-After"), diff)
		}
		if time.Since(start) != time.Second {
			t.Errorf("it ended after %v", time.Since(start))
		}
	})
}

func TestImpossibleReportsAreRefused(t *testing.T) {
	for fields, message := range map[string]string{
		`"confirmed":true`:                              "confirmed is only for a refusal with detected",
		`"quota":5`:                                     "quota must be an object, not number",
		`"quota":{"left":5}`:                            `unknown field "left"`,
		`"quota":{"remaining":5}`:                       "quota.limit must be at least 1, not 0",
		`"quota":{"limit":4,"remaining":5}`:             "quota.remaining must be 0 to the limit of 4, not 5",
		`"quota":{"limit":4,"resetSeconds":"1"}`:        "quota.resetSeconds must be a number, not string",
		`"quota":{"limit":4,"resetSeconds":1800000000}`: "quota.resetSeconds must be 0 to 31622400, counted from now, not 1800000000",
	} {
		got := serve(t, handler(t, config(t)), request(t, "POST /v1/leases/L/report", `{"result":"ok",`+fields+`}`))
		if diff := cmp.Diff(failure("invalid_request", message), plain(t, got.Body.String())); got.Code != 400 || diff != "" {
			t.Errorf("%s: status %d (-want +got):\n%s", fields, got.Code, diff)
		}
	}
}
