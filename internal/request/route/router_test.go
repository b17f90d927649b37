package route_test

import (
	"log/slog"
	"strconv"
	"testing"

	"github.com/proxyfleet/fleet/internal/request/route"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

func TestSessionBeyondTheLimitCountsAsFailed(t *testing.T) {
	ledger := traffic.NewLedger()
	router := route.New(route.Config{Gateway: true, Logger: slog.New(slog.DiscardHandler), Store: struct {
		lease.Store
		traffic.Sink
	}{Sink: ledger}})
	for i := range 1<<16 + 1 {
		_, _ = router.Begin(route.Request{Target: "shop.test", Session: strconv.Itoa(i)})
	}
	testenv.Check(t, router.Flush(t.Context()))
	if got, want := ledger.Summary().Total, (traffic.Counts{Requests: 1, Unserved: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
