package poll_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
)

// failing records the failure of a test instead of reporting it.
type failing struct {
	testing.TB
	message string
}

func (f *failing) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestUntil(t *testing.T) {
	for name, c := range map[string]struct {
		trueAfter, askingTakes, endsBy time.Duration
		fails                          bool
	}{
		"true at once":            {},
		"true later":              {trueAfter: time.Second, endsBy: 1050 * time.Millisecond},
		"true too late":           {trueAfter: poll.Patience + 1, endsBy: poll.Patience, fails: true},
		"paused beyond the limit": {trueAfter: time.Second, askingTakes: time.Hour, endsBy: 3 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test, began, done := &failing{TB: t}, time.Now(), make(chan struct{})
				go func() {
					defer close(done)
					poll.Until(test, "the proxy is Ready", func() bool {
						defer time.Sleep(c.askingTakes)
						return time.Since(began) >= c.trueAfter
					})
				}()
				<-done
				if failed := strings.Contains(test.message, "the proxy is Ready"); failed != c.fails {
					t.Errorf("failure %q, want one: %t", test.message, c.fails)
				}
				if took := time.Since(began); took < min(c.trueAfter, poll.Patience) || took > c.endsBy {
					t.Errorf("Until returned after %v", took)
				}
			})
		})
	}
}
