package monitor_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/monitor"
)

// plain is a provider without checks. Nothing here calls its methods.
type plain struct{ provider.Provider }

// checker is a provider whose check can be changed, and which counts how many of them were begun.
type checker struct {
	provider.Provider

	mu    sync.Mutex
	begun int
	check func(context.Context) []provider.TargetStatus
}

func checks(f func(context.Context) []provider.TargetStatus) *checker { return &checker{check: f} }

// says makes a checker whose check always returns these verdicts, at once.
func says(verdicts ...provider.TargetStatus) *checker {
	c := new(checker)
	c.say(verdicts...)
	return c
}

func (c *checker) say(verdicts ...provider.TargetStatus) {
	c.do(func(context.Context) []provider.TargetStatus { return verdicts })
}

func (c *checker) do(f func(context.Context) []provider.TargetStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.check = f
}

func (c *checker) Check(ctx context.Context) []provider.TargetStatus {
	c.mu.Lock()
	c.begun++
	f := c.check
	c.mu.Unlock()
	return f(ctx)
}

func (c *checker) calls() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.begun
}

func up(target string) provider.TargetStatus {
	return provider.TargetStatus{Target: target, Ready: true}
}

func down(target, reason string) provider.TargetStatus {
	return provider.TargetStatus{Target: target, Reason: reason, Message: "it is down"}
}

// hangs never returns before release is called, whatever its context says.
func hangs() (check func(context.Context) []provider.TargetStatus, release func(...provider.TargetStatus)) {
	answer := make(chan []provider.TargetStatus)
	check = func(context.Context) []provider.TargetStatus { return <-answer }
	return check, func(verdicts ...provider.TargetStatus) { answer <- verdicts }
}

// log keeps what a monitor wrote, a line for each record, without the time.
type log struct{ double.Log }

func (l *log) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
}

// take returns the lines since the last call.
func (l *log) take() []string {
	text := strings.TrimSpace(l.Drain())
	if text == "" {
		return nil
	}
	return strings.Split(text, "\n")
}

// sink records the results.
type sink struct {
	mu     sync.Mutex
	told   []monitor.Result
	report func(context.Context, monitor.Result) error // after it has been kept; nil: nothing
}

func (s *sink) Report(ctx context.Context, r monitor.Result) error {
	s.mu.Lock()
	s.told = append(s.told, r)
	s.mu.Unlock()
	if s.report == nil {
		return nil
	}
	return s.report(ctx, r)
}

// take returns the results since the last call.
func (s *sink) take() []monitor.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	told := s.told
	s.told = nil
	return told
}

// providers makes the map of a fleet with one provider.
func providers(p provider.Provider) map[string]provider.Provider {
	return map[string]provider.Provider{"cloud": p}
}

// run runs a monitor in the bubble until the test ends, and waits until its first round has ended or blocks.
func run(t *testing.T, cfg monitor.Config) *monitor.Monitor {
	t.Helper()
	m, err := monitor.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- m.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		began := time.Now()
		if err := <-ended; err != nil {
			t.Errorf("Run: %v", err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("Run took %v to end", took)
		}
	})
	synctest.Wait()
	return m
}

// pass advances time and waits for the effects.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

var errSink = errors.New("no room")
