// Package poll lets a test wait for a state that no channel announces, such as that of another process.
// Its functions end the test when the time is up, so they belong on the test's goroutine. They also work in a synctest bubble.
package poll

import (
	"net"
	"testing"
	"time"
)

// Patience is how long a test waits for something that must happen. Only a failing test waits that long, so it is generous:
// a slow machine must not fail a test.
const Patience = 4 * time.Minute

// Until waits until holds returns true. The text what describes that state, as in "the proxy is Ready".
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	For(t, func() string {
		if holds() {
			return ""
		}
		return "still waiting: " + what
	})
}

// For waits until missing, which describes what is still wrong, returns "".
func For(t testing.TB, missing func() string) {
	t.Helper()
	Within(t, Patience, missing)
}

// Within is like For with another limit: for work that takes minutes, or for a promised time in a bubble.
func Within(t testing.TB, limit time.Duration, missing func() string) {
	t.Helper()
	for began := time.Now(); ; {
		// The time is read first, so that a process that was paused looks once more before it gives up.
		waited := time.Since(began)
		what := missing()
		if what == "" {
			return
		}
		if waited >= limit {
			t.Fatalf("after %v: %s", limit, what)
		}
		// Short pauses catch a state that passes. A costly question gets a longer one, to leave CPU for what it waits for.
		asking := time.Since(began) - waited
		pause := max(2*time.Millisecond, min(waited/10, 50*time.Millisecond), min(asking, time.Second), min(waited/10, 4*asking, time.Second))
		<-time.After(min(pause, limit-waited))
	}
}

// Listening waits until a server accepts TCP connections.
func Listening(t testing.TB, address string) {
	t.Helper()
	For(t, func() string {
		conn, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(t.Context(), "tcp", address)
		if err != nil {
			return err.Error()
		}
		_ = conn.Close()
		return ""
	})
}
