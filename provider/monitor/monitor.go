package monitor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/proxyfleet/fleet/provider"
)

// minInterval limits the load that checks put on backends.
const minInterval = 10 * time.Second

// Config configures a [Monitor].
// Most programs set only Providers and Logger.
type Config struct {
	// Providers are the providers to check, by name. Checks bypass decorators, so they are not counted or traced as calls. Defaults to
	// none.
	Providers map[string]provider.Provider
	// Interval is the time from the start of one round of checks to that of the next, at least 10s. Defaults to 1m.
	Interval time.Duration
	// Timeout is how long the checks of a round may take, and at most Interval. Defaults to 15s, or to Interval if that is
	// shorter.
	Timeout time.Duration
	// Logger receives changes of status. Defaults to one that discards.
	Logger *slog.Logger
	// TracerProvider makes a span "providerhealth.check" of each round. Defaults to no tracing.
	TracerProvider trace.TracerProvider
	// Sink receives every result. Defaults to none.
	Sink Sink
}

func (c Config) validate() error {
	var problems []error
	if c.Interval < minInterval {
		problems = append(problems, fmt.Errorf("monitor: Interval: %v is less than %v", c.Interval, minInterval))
	}
	if c.Timeout < 0 {
		problems = append(problems, fmt.Errorf("monitor: Timeout: %v is negative", c.Timeout))
	}
	if c.Timeout > c.Interval {
		problems = append(problems, fmt.Errorf("monitor: Timeout: %v is more than the interval of %v", c.Timeout, c.Interval))
	}
	for _, name := range slices.Sorted(maps.Keys(c.Providers)) {
		if c.Providers[name] == nil {
			problems = append(problems, fmt.Errorf("monitor: Providers: %q is nil", name))
		}
	}
	return errors.Join(problems...)
}

func (c Config) withDefaults() Config {
	if c.Interval == 0 {
		c.Interval = time.Minute
	}
	if c.Timeout == 0 {
		c.Timeout = min(15*time.Second, c.Interval)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.TracerProvider == nil {
		c.TracerProvider = noop.NewTracerProvider()
	}
	return c
}

// Monitor checks providers while it runs. All methods may be called concurrently.
type Monitor struct {
	cfg      Config
	tracer   trace.Tracer
	subjects []*subject // in the order of their names
	running  sync.Mutex // held by Run
}

// New returns a monitor without starting it. The error lists all problems of cfg.
func New(cfg Config) (*Monitor, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	m := &Monitor{cfg: cfg, tracer: cfg.TracerProvider.Tracer("github.com/proxyfleet/fleet/provider/monitor")}
	for _, name := range slices.Sorted(maps.Keys(cfg.Providers)) {
		m.subjects = append(m.subjects, newSubject(name, cfg.Providers[name], cfg.Logger))
	}
	return m, nil
}

// Results returns a copy of the latest results, sorted by provider. It never waits for a check.
func (m *Monitor) Results() []Result {
	results := make([]Result, len(m.subjects))
	for i, s := range m.subjects {
		results[i] = s.last()
	}
	return results
}

// Run checks all providers now and after every interval. When ctx ends it returns nil, without waiting for checks that ignore their
// context. It returns an error if the monitor is already running.
func (m *Monitor) Run(ctx context.Context) error {
	if !m.running.TryLock() {
		return errors.New("monitor: it is running already")
	}
	defer m.running.Unlock()
	var group sync.WaitGroup
	defer group.Wait()
	reports := newReporter(m.cfg)
	group.Go(func() { reports.run(ctx) })
	ticker := time.NewTicker(m.cfg.Interval)
	defer ticker.Stop()
	for {
		m.checkAll(ctx)
		reports.offer(m.Results())
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// checkAll checks all providers concurrently, within the timeout.
func (m *Monitor) checkAll(ctx context.Context) {
	ctx, span := m.tracer.Start(ctx, "providerhealth.check")
	defer span.End()
	var group sync.WaitGroup
	for _, s := range m.subjects {
		if s.checker != nil {
			group.Go(func() { s.check(ctx, m.cfg.Timeout) })
		}
	}
	group.Wait()
	targets, ready := 0, 0
	for _, r := range m.Results() {
		targets += len(r.Targets)
		ready += r.Ready()
	}
	span.SetAttributes(attribute.Int("providerhealth.targets", targets), attribute.Int("providerhealth.targets.ready", ready))
}
