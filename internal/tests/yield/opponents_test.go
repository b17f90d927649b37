package yield

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// roundRobin takes the next proxy for each try, and keeps connections open. A session stays with one proxy.
type roundRobin struct {
	*site
	turns sync.Mutex
	turn  int
	idle  map[tunnel]int
}

type tunnel struct {
	from int
	host string
}

func (rr *roundRobin) way(worker int) getter {
	rr.turns.Lock()
	defer rr.turns.Unlock()
	from := rr.turn % len(rr.exits)
	if rr.turn++; rr.sessions {
		from = worker % len(rr.exits)
	}
	return func(ctx context.Context, host, path string, header http.Header) (reply, error) {
		return rr.send(ctx, tunnel{from, host}, path, header)
	}
}

func (rr *roundRobin) send(ctx context.Context, t tunnel, path string, header http.Header) (reply, error) {
	for {
		reused := rr.addIdle(t, -1)
		if !reused {
			if err := rr.connect(ctx, t.from); err != nil {
				return reply{}, err
			}
		}
		got, err := rr.get(ctx, t.from, t.host, path, header)
		if err == nil {
			rr.addIdle(t, 1)
		}
		if err != errReset || !reused {
			return got, err
		}
	}
}

// addIdle changes the number of idle connections, unless it would fall below zero.
func (rr *roundRobin) addIdle(t tunnel, n int) bool {
	rr.turns.Lock()
	defer rr.turns.Unlock()
	if rr.idle[t]+n < 0 {
		return false
	}
	rr.idle[t] += n
	return true
}

// Crawlee waits for so long after a 429 without Retry-After, twice as long after each further one, and never for longer than the most.
const firstDomainBackoff, mostDomainBackoff = 2 * time.Second, time.Minute

// domainBackoff keeps all requests from a host after a 429, as crawling frameworks do.
type domainBackoff struct {
	next way

	mu    sync.Mutex
	hosts map[string]hostBackoff
}

type hostBackoff struct {
	until time.Time
	step  time.Duration // the last one, or 0 after a page
}

func (b *domainBackoff) way(worker int) getter {
	get := b.next(worker)
	return func(ctx context.Context, host, path string, header http.Header) (reply, error) {
		// The request is still queued, so its timeout has not begun.
		deadline, _ := ctx.Deadline()
		timeout := time.Until(deadline)
		for b.left(host) > 0 {
			time.Sleep(b.left(host) + time.Duration(worker+1)*time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		got, err := get(ctx, host, path, header)
		b.note(host, got)
		return got, err
	}
}

func (b *domainBackoff) left(host string) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Until(b.hosts[host].until)
}

// note applies a reply. The refusals of requests that were under way together count as one.
func (b *domainBackoff) note(host string, got reply) {
	b.mu.Lock()
	defer b.mu.Unlock()
	h := b.hosts[host]
	switch {
	case got.status == http.StatusOK:
		h.step = 0
	case got.status == http.StatusTooManyRequests && !time.Now().Before(h.until):
		h.step = min(max(2*h.step, firstDomainBackoff), mostDomainBackoff)
		wait := h.step
		if asked, err := strconv.Atoi(got.header["Retry-After"]); err == nil {
			wait = min(seconds(asked), mostDomainBackoff)
		}
		h.until = time.Now().Add(wait)
	}
	b.hosts[host] = h
}
