package main

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// Each address may send a burst, and then one request in each interval.
	burst, interval = 5, 500 * time.Millisecond
	// An address is banned once it has had so many refusals within banMemory. The ban ends when it has been quiet for as long.
	banAfter, banMemory = 30, time.Minute
	// pageTime stands for the way through the Internet.
	pageTime = 200 * time.Millisecond
)

// shop is a site that limits each address with 429, and bans one that goes on with 403. The zero value is ready.
type shop struct {
	mu       sync.Mutex
	visitors map[string]*visitor
}

// visitor is the past of an address.
type visitor struct {
	full     time.Time // when it has its whole burst again
	refusals int
	refused  time.Time
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status := s.admit(addressOf(r), time.Now())
	select {
	case <-time.After(pageTime):
	case <-r.Context().Done():
	}
	w.WriteHeader(status)
	fmt.Fprintln(w, http.StatusText(status))
}

func (s *shop) admit(address string, now time.Time) (status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.visitors == nil {
		s.visitors = map[string]*visitor{}
	}
	v := cmp.Or(s.visitors[address], new(visitor))
	s.visitors[address] = v
	if now.Sub(v.refused) > banMemory {
		v.refusals = 0
	}
	if v.full.Before(now) {
		v.full = now
	}
	switch {
	case v.refusals >= banAfter:
		status = http.StatusForbidden
	case v.full.Sub(now) > (burst-1)*interval:
		status = http.StatusTooManyRequests
	default:
		v.full = v.full.Add(interval)
		return http.StatusOK
	}
	v.refusals++
	v.refused = now
	return status
}

// serveCounts prints the site's own counts: its refusals, and the addresses that it has banned.
func (s *shop) serveCounts(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var refusals, banned int
	for _, v := range s.visitors {
		refusals += v.refusals
		if v.refusals >= banAfter {
			banned++
		}
	}
	fmt.Fprintln(w, refusals, banned)
}

// addressOf returns the address of a visitor. The proxies of [serveProxies] name theirs in a header.
func addressOf(r *http.Request) string {
	from, _, _ := net.SplitHostPort(r.RemoteAddr)
	return cmp.Or(r.Header.Get(exitHeader), from)
}
