package mocknet

import (
	"net/http"
	"strconv"
	"sync"
	"time"
)

// Crawlee waits for so long after a 429 without Retry-After, twice as long after each further one, and never for longer than the most.
const firstBackoff, mostBackoff = 2 * time.Second, time.Minute

// Backoff keeps all requests of a crawler from a host after a 429, as crawling frameworks do. The zero value is ready, and safe for
// concurrent use.
type Backoff struct {
	mu    sync.Mutex
	hosts map[string]hostBackoff
}

type hostBackoff struct {
	until time.Time
	step  time.Duration // the last one, or 0 after a page
}

// Left returns for how long requests to a host must still wait.
func (b *Backoff) Left(host string) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(time.Until(b.hosts[host].until), 0)
}

// Note applies a response. The refusals of requests that were under way together count as one.
func (b *Backoff) Note(host string, status int, retryAfter string) {
	refused := status == http.StatusTooManyRequests
	b.mu.Lock()
	defer b.mu.Unlock()
	h := b.hosts[host]
	switch {
	case status == http.StatusOK:
		h.step = 0
	case refused && !time.Now().Before(h.until):
		h.step = min(max(2*h.step, firstBackoff), mostBackoff)
		wait := h.step
		if asked, err := strconv.Atoi(retryAfter); err == nil {
			wait = min(time.Duration(asked)*time.Second, mostBackoff)
		}
		h.until = time.Now().Add(wait)
	}
	if b.hosts == nil {
		b.hosts = map[string]hostBackoff{}
	}
	b.hosts[host] = h
}
