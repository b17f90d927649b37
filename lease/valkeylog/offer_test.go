package valkeylog_test

import (
	"errors"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/valkeylog"
)

// The term is longer than the test, so only the offer lets the successor in, and no renewal tells the holder of it.
func TestOfferedLogIsTakenAndHasOneHolder(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		server := valkeytest.Start(t, program)
		server.Do("SET", "{test}:holder", "released")
		url := server.URL("term=10m")
		holder := func() string { return server.Do("GET", "{test}:holder") }
		l := open(t, url)

		withdraw := l.Offer()
		poll.Until(t, "the log is offered", func() bool { return holder() == "released" })
		withdraw()
		poll.Until(t, "the log is held again", func() bool { return holder() != "released" })
		if _, err := tryOpen(t, valkeylog.Config{URL: url}, 200*time.Millisecond); err == nil {
			t.Fatal("a log was taken after its offer was withdrawn")
		}

		l.Offer()
		write(t, l, lease.Record{Key: "default/a", Target: "shop", Until: time.Now().Add(time.Hour)})
		must(t, l.Sync(t.Context(), 0))
		if got := stored(t, url); len(got) != 1 {
			t.Errorf("the successor has %+v, want the record that was written during the offer", got)
		}
		if err := l.Sync(t.Context(), 0); !errors.Is(err, valkeylog.ErrFenced) {
			t.Errorf("after the takeover, Sync returns %v", err)
		}
	})
}
