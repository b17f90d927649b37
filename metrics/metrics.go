package metrics

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/gc"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/provider"
)

// namespace is the first word of every series of the fleet.
const namespace = "proxyfleet"

// Metrics counts the events of a fleet. It implements the fleet's Recorder and those named below, and is safe for concurrent use.
type Metrics struct {
	*Process
	*leases
	*probes
	*calls
	*passes
	*sweeps

	fleet []prometheus.Collector // the series that are the fleet's
}

var (
	_ lease.Recorder     = (*Metrics)(nil)
	_ health.Recorder    = (*Metrics)(nil)
	_ provider.Recorder  = (*Metrics)(nil)
	_ gc.Recorder        = (*Metrics)(nil)
	_ discovery.Recorder = (*Metrics)(nil)
)

// Config configures [Metrics]. The zero value is valid.
// Most programs set only Registerer.
type Config struct {
	// Version is that of the program, for proxyfleet_build_info. Defaults to "unknown".
	Version string
	// Providers are the names of the configured providers: the values of the label provider. Other names count as "(unknown)".
	// Defaults to none.
	Providers []string
	// Registry is where the series are registered. Defaults to a new one, which also has those of the Go runtime and of the
	// process.
	Registry *prometheus.Registry
	// Registerer also gets the series, except those of the Go runtime and of the process. To let several fleets share a registry,
	// give each a label with [prometheus.WrapRegistererWith]. It must not be set with Registry. Defaults to none.
	Registerer prometheus.Registerer
	// Logger gets a line for each incomplete scrape. Defaults to none.
	Logger *slog.Logger
}

// New returns the metrics of a process that runs one fleet for its whole life. It fails if a series is already registered.
func New(c Config) (*Metrics, error) {
	p, err := NewProcess(c)
	if err != nil {
		return nil, err
	}
	return p.NewFleet()
}

// Process has the series of a process: its requests, its runtime and its release. It is the Recorder of the API, and may be
// used concurrently.
type Process struct {
	requests *requests
	panics   *prometheus.CounterVec
	registry *prometheus.Registry
	log      *slog.Logger
	known    providers
	shared   prometheus.Registerer // Config.Registerer, or nil
	gateway  func() (*Gateway, error)

	// perProxy has the series of each proxy. It is registry itself if the caller has given that.
	perProxy *prometheus.Registry
	current  atomic.Pointer[probes] // of the current fleet, or nil

	mu  sync.Mutex
	own []prometheus.Collector // the series of the process that are registered
}

// NewProcess returns the metrics of a process that runs a fleet only at times, such as a replica while it leads. It fails if a
// series is already registered.
func NewProcess(c Config) (*Process, error) {
	if c.Registry != nil && c.Registerer != nil {
		return nil, errors.New("metrics: Registerer must not be set with Registry: remove one")
	}
	p := &Process{requests: newRequests(), registry: c.Registry, perProxy: c.Registry, log: c.Logger, known: newProviders(c.Providers)}
	p.shared = c.Registerer
	p.panics = newPanics()
	p.gateway = sync.OnceValues(p.newGateway)
	if p.log == nil {
		p.log = slog.New(slog.DiscardHandler)
	}
	if p.registry == nil {
		p.registry, p.perProxy = prometheus.NewRegistry(), prometheus.NewRegistry()
		p.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}
	return p, p.register(p.requests, p.panics, buildInfo(c.Version))
}

// NewFleet adds the series of a fleet, which begin at zero. There is one fleet at a time: call [Metrics.Forget] on the previous
// one first.
func (p *Process) NewFleet() (*Metrics, error) {
	m := &Metrics{
		Process: p,
		leases:  newLeases(),
		probes:  newProbes(),
		calls:   newCalls(p.known),
		passes:  newPasses(p.known),
		sweeps:  newSweeps(p.known),
	}
	if err := p.registerIn(p.perProxy, m.probes); err != nil {
		return m, err
	}
	p.current.Store(m.probes)
	return m, m.add(m.leases, m.probes.totals(), m.calls, m.passes, m.sweeps)
}

// add registers series of the fleet.
func (m *Metrics) add(series ...prometheus.Collector) error {
	m.fleet = append(m.fleet, series...)
	var problems []error
	for _, s := range series {
		problems = append(problems, m.registerIn(m.registry, s))
	}
	return errors.Join(problems...)
}

// Forget removes the series of the fleet and their sources. The series of the process stay.
func (m *Metrics) Forget() {
	m.current.CompareAndSwap(m.probes, nil)
	m.unregisterIn(m.perProxy, m.probes)
	for _, s := range m.fleet {
		m.unregisterIn(m.registry, s)
	}
}

// Requested counts a request that was answered.
func (p *Process) Requested(route string, code int, took time.Duration) {
	p.requests.requested(route, code, took)
}

// Unregister removes the series of the process from Config.Registry or Config.Registerer, so that another Process can take its place
// there. Call it after closing the service, which removes those of the fleet. The Process must not be used for another service.
func (p *Process) Unregister() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.own {
		p.unregisterIn(p.registry, s)
	}
	p.own = nil
}

// register adds series of the process.
func (p *Process) register(series ...prometheus.Collector) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var problems []error
	for _, s := range series {
		err := p.registerIn(p.registry, s)
		if err == nil { // or Unregister would remove the series of another Process
			p.own = append(p.own, s)
		}
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// registerIn adds series to a registry of the process, and to the shared one.
func (p *Process) registerIn(own *prometheus.Registry, s prometheus.Collector) error {
	if err := own.Register(s); err != nil {
		return fmt.Errorf("metrics: %w", err)
	}
	if p.shared == nil {
		return nil
	}
	if err := p.shared.Register(s); err != nil {
		own.Unregister(s)
		return fmt.Errorf("metrics: Registerer: %w; give each fleet its own value of a label with prometheus.WrapRegistererWith", err)
	}
	return nil
}

func (p *Process) unregisterIn(own *prometheus.Registry, s prometheus.Collector) {
	registered := own.Unregister(s)
	if registered && p.shared != nil {
		p.shared.Unregister(s)
	}
}

// buildInfo is always 1: its labels hold the information.
func buildInfo(version string) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace:   namespace,
		Name:        "build_info",
		Help:        "The proxyfleet and Go versions. Always 1.",
		ConstLabels: prometheus.Labels{"version": cmp.Or(version, "unknown"), "goversion": runtime.Version()},
	}, func() float64 { return 1 })
}

// series are several collectors as one.
type series []prometheus.Collector

func (s series) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range s {
		c.Describe(ch)
	}
}

func (s series) Collect(ch chan<- prometheus.Metric) {
	for _, c := range s {
		c.Collect(ch)
	}
}
