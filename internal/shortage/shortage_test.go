package shortage

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

func TestOnlyAShortRestThatIsWaitedOutIsNoShortage(t *testing.T) {
	for _, test := range []struct {
		next         time.Duration
		waits, warns bool
	}{{2 * time.Second, true, false}, {2 * time.Second, false, true}, {time.Minute, true, true}, {0, true, true}} {
		var log bytes.Buffer
		new(Warner).Warn(slog.New(slog.NewTextHandler(&log, nil)), "shop", &lease.NoMatch{Considered: 3, InCooldown: 3, RetryAfter: test.next}, test.waits)
		if warned := log.Len() > 0; warned != test.warns {
			t.Errorf("%+v: the log has %q", test, log.String())
		}
	}
}
