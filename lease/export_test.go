package lease

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/index"
)

// Remembered is the number of things that the store keeps: proxies, leases, request IDs and cooldowns.
func (m *Memory) Remembered() int {
	m.mu.Lock()
	defer m.unlock()
	m.advance()
	size := m.index.Size()
	n := len(m.members) + size.Entries + size.Other + len(m.expiry.lists) + m.leases.kept() + len(m.requests) + len(m.sessions.byID) +
		m.sessions.unused.recurring.Len() + m.sessions.unused.other.Len() + m.sessions.backoffs.Len() +
		m.cooldowns.order.Len() + m.failures.order.Len() + m.throttle.usage.order.Len() + m.lags.order.Len() + m.results.order.Len() + len(m.throttle.rates.byTarget) +
		m.waiting.count + len(m.waiting.byTarget) + len(m.waiting.byLane) + len(m.waiting.byID) +
		len(m.waiting.bySession) + len(m.waiting.byAwaited) + len(m.fallbacks.byTarget) + m.fallbacks.order.Len()
	for _, p := range m.members {
		n += p.open.Len()
	}
	for e := range m.cooldowns.exits {
		n += max(1, len(e.cooldowns))
	}
	return n
}

// kept is the number of leases in the table.
func (s *leaseTable) kept() (n int) {
	n = len(s.blocks) * slotsPerBlock
	for t := s.free; t != nil; t = t.after {
		n--
	}
	return n
}

// NoJitter makes intervals exact.
func (m *Memory) NoJitter() { m.throttle.jitter = func(d time.Duration) time.Duration { return d } }

// SeedJitter selects other random intervals.
func (m *Memory) SeedJitter(seed uint64) { m.throttle.random = rand.New(rand.NewPCG(seed, 0)) }

// Bound bounds the lanes more than usual.
func (m *Memory) Bound(perProxy, fewest, idle int) {
	m.index.Bounds = index.Bounds{PerProxy: perProxy, Fewest: fewest, Idle: idle}
}

// Lanes is the number of lanes beside the one of all proxies, and of their entries.
func (m *Memory) Lanes() (lanes, entries int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	size := m.index.Size()
	return size.Lanes, size.Entries
}

// Flaw describes a difference between the index and the proxies: a missing proxy, a wrong entry or a stale rank.
func (m *Memory) Flaw() error {
	m.mu.Lock()
	defer m.unlock()
	if m.staleDigest() {
		return errors.New("the digest of an exit is stale")
	}
	now := m.advance()
	var known []*index.Node[*member]
	for key, p := range m.members {
		if !p.known {
			continue
		}
		if p.indexed != p.candidate || p.node.Rank != p.rankBy(m.rules.policy, p.front, p.random) {
			return fmt.Errorf("%s has changed without a mark", key)
		}
		known = append(known, &p.node)
	}
	return m.index.Audit(known, now)
}

// Overlooked describes a waiter that could have its answer.
func (m *Memory) Overlooked() error {
	m.mu.Lock()
	defer m.unlock()
	waiters := m.waiting.count
	now := m.advance()
	if m.waiting.count < waiters {
		return fmt.Errorf("%d waiters have not been woken by the alarm", waiters-m.waiting.count)
	}
	for q := range m.waiting.requests {
		if _, refusal := m.choose(&q.head().request, now); refusal == nil {
			return fmt.Errorf("%+v waits although a proxy is free", q.head().request)
		}
	}
	for key, p := range m.members {
		for target := range p.turns {
			if !(pair{p, target}).freeAt().After(now) && m.throttle.rates.delay(target, now) == 0 {
				return fmt.Errorf("a turn for %s waits although %s is free", target, key)
			}
		}
	}
	return nil
}

// MaxLogged is how many ended leases the log has at most.
const MaxLogged = maxLogged

// IDOfSlot returns an ID of a lease.
func IDOfSlot(number int) string {
	return (&leaseTable{entropy: bufio.NewReader(zeros{})}).newID(number)
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// staleDigest reports whether the digest of an exit differs from its cooldowns. It leaves a digest for the next call to check.
func (m *Memory) staleDigest() bool {
	for e := range m.cooldowns.exits {
		kept := e.digest()
		e.digested = nil
		fresh := e.digest()
		if len(kept) != len(fresh) || slices.ContainsFunc(kept, func(c cooldownDigest) bool { return !slices.Contains(fresh, c) }) {
			return true
		}
	}
	return false
}
