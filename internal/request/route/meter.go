package route

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/network/forward"
	"github.com/proxyfleet/fleet/traffic"
)

const (
	// meterInterval is the time between two readings of the open connections, and between two deliveries.
	meterInterval = time.Second
	// maxPending is how many keys may wait for delivery. Further counts keep only their proxy.
	maxPending = 1 << 15
)

// flow is the use of a connection by one attempt. Bytes move without a lock; the meter reads them from time to time.
type flow struct {
	key     traffic.Key
	usage   *dial.Usage
	relay   *forward.Tunnel // set if its bytes bypass usage
	link    *link           // that of an exchange, or else
	tunnel  *Tunnel
	further atomic.Int64 // requests inside a tunnel since the last reading
	held    atomic.Int64 // the milliseconds that they have waited

	// Guarded by the meter, and final once the flow is closed.
	sent, received           int64
	relaySent, relayReceived int64 // at the last reading
}

// read returns what was added since the last reading.
func (f *flow) read() (c traffic.Counts) {
	c.Sent, c.Received = f.usage.Take()
	if f.relay != nil {
		sent, received := f.relay.Bytes()
		received = max(received, f.relayReceived) // which begins with the bytes that the dialer has read ahead
		c.Sent, c.Received = c.Sent+sent-f.relaySent, c.Received+received-f.relayReceived
		f.relaySent, f.relayReceived = sent, received
	}
	f.sent, f.received = f.sent+c.Sent, f.received+c.Received
	c.Requests, c.WaitMillis = f.further.Swap(0), f.held.Swap(0)
	c.Successes, c.Tunneled = c.Requests, c.Requests
	return c
}

// end interrupts the flow, without blocking.
func (f *flow) end() {
	if f.link != nil {
		f.link.hangUp()
	} else {
		f.tunnel.relay.HangUp()
	}
}

// meter collects the counts of a router. Its timer runs only while there is traffic, so it needs no closing.
type meter struct {
	recorder Recorder // or nil
	outbox   *outbox  // nil unless the store is a sink
	receipts receipts

	mu      sync.Mutex
	flows   map[*flow]struct{}
	pending map[traffic.Key]traffic.Counts
	running bool
}

func newMeter(c Config, closed func(map[string]traffic.Closure)) *meter {
	m := &meter{recorder: c.Recorder, flows: map[*flow]struct{}{}, pending: map[traffic.Key]traffic.Counts{}}
	m.receipts.closed = closed
	if sink, ok := c.Store.(traffic.Sink); ok {
		m.outbox = &outbox{sink: sink, receipts: &m.receipts, log: c.Logger, turn: make(chan struct{}, 1)}
	}
	return m
}

// open includes a flow in the readings until it is closed.
func (m *meter) open(f *flow) {
	if m.outbox == nil && m.recorder == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.flows[f] = struct{}{}
	m.wake()
}

func (m *meter) close(f *flow) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.flows, f)
	m.collect(f)
}

func (m *meter) count(key traffic.Key, c traffic.Counts) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.add(key, c)
}

func (m *meter) collect(f *flow) {
	c := f.read()
	if c == (traffic.Counts{}) {
		return
	}
	if m.add(f.key, c); m.recorder != nil {
		m.recorder.Transferred(c.Sent, c.Received)
	}
}

func (m *meter) add(key traffic.Key, c traffic.Counts) {
	if m.outbox == nil {
		return
	}
	sum, known := m.pending[key]
	if !known && len(m.pending) >= maxPending {
		key.Client, key.Target = traffic.Other, traffic.Other
		sum = m.pending[key]
	}
	m.pending[key] = sum.Plus(c)
	m.wake()
}

func (m *meter) wake() {
	if !m.running {
		m.running = true
		interval, _ := m.receipts.timing()
		time.AfterFunc(interval, m.tick)
	}
}

func (m *meter) tick() {
	_, timeout := m.receipts.timing()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := m.flush(ctx)
	if g := m.receipts.current(); g != nil && err != nil {
		m.receipts.checkBacklog(g, m.backlog())
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running = false; err != nil || len(m.flows)+len(m.pending) > 0 {
		m.wake()
	}
}

// backlog returns the bytes that are not delivered, by proxy.
func (m *meter) backlog() map[string]int64 {
	bytes := map[string]int64{}
	m.outbox.addUnsent(bytes)
	m.mu.Lock()
	defer m.mu.Unlock()
	for f := range m.flows {
		m.collect(f)
	}
	for key, c := range m.pending {
		bytes[key.Proxy] += c.Sent + c.Received
	}
	return bytes
}

// endFlows interrupts the open flows that meet a condition.
func (m *meter) endFlows(condition func(*flow) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for f := range m.flows {
		if condition(f) {
			f.end()
		}
	}
}

// flush reads the open flows, ends those that a byte limit has closed although they are silent, and delivers all counts.
func (m *meter) flush(ctx context.Context) error {
	m.mu.Lock()
	for f := range m.flows {
		if m.collect(f); f.usage.Err() != nil {
			f.end()
		}
	}
	m.mu.Unlock()
	if m.outbox == nil {
		return nil
	}
	return m.outbox.deliver(ctx, m.take)
}

func (m *meter) take() map[traffic.Key]traffic.Counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.pending
	m.pending = map[traffic.Key]traffic.Counts{}
	return taken
}
