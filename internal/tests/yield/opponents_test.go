package yield

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
)

// roundRobin takes the next proxy for each try, and keeps connections open. A session stays with one proxy.
type roundRobin struct {
	*site
	turns sync.Mutex
	turn  int
	idle  map[tunnel][]time.Duration // when each connection was opened
}

type tunnel struct {
	from int
	host string
}

func (rr *roundRobin) way(worker int) getter {
	rr.turns.Lock()
	defer rr.turns.Unlock()
	from := rr.turn % len(rr.exits)
	rr.turn++
	switch {
	case rr.sticky:
		from = 0
	case rr.sessions:
		from = worker % len(rr.exits)
	case rr.exits[from].own: // it has only the proxies
		from = 0
		rr.turn++
	}
	return func(ctx context.Context, host, path string, header http.Header) (reply, error) {
		return rr.send(ctx, tunnel{from, host}, path, header)
	}
}

func (rr *roundRobin) send(ctx context.Context, t tunnel, path string, header http.Header) (reply, error) {
	for {
		opened, reused := rr.takeIdle(t)
		if !reused {
			opened = rr.now()
			if err := rr.connect(ctx, t.from); err != nil {
				return reply{}, err
			}
		}
		got, err := rr.get(ctx, t.from, opened, t.host, path, header)
		if err == nil && got.broken {
			return reply{}, errBroken
		}
		if err == nil && rr.tunnels == nil {
			rr.putIdle(t, opened)
		}
		if err != errReset || !reused {
			return got, err
		}
	}
}

// takeIdle takes the connection that was used last, and returns when it was opened.
func (rr *roundRobin) takeIdle(t tunnel) (opened time.Duration, ok bool) {
	rr.turns.Lock()
	defer rr.turns.Unlock()
	all := rr.idle[t]
	if len(all) == 0 {
		return 0, false
	}
	rr.idle[t] = all[:len(all)-1]
	return all[len(all)-1], true
}

func (rr *roundRobin) putIdle(t tunnel, opened time.Duration) {
	rr.turns.Lock()
	defer rr.turns.Unlock()
	rr.idle[t] = append(rr.idle[t], opened)
}

// backingOff returns a way on which all requests for a host wait after a 429.
func backingOff(next way) way {
	var backoff mocknet.Backoff
	return func(worker int) getter {
		get := next(worker)
		return func(ctx context.Context, host, path string, header http.Header) (reply, error) {
			// The request is still queued, so its timeout has not begun.
			deadline, _ := ctx.Deadline()
			timeout := time.Until(deadline)
			for backoff.Left(host) > 0 {
				time.Sleep(backoff.Left(host) + time.Duration(worker+1)*time.Millisecond)
			}
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
			defer cancel()
			got, err := get(ctx, host, path, header)
			backoff.Note(host, got.status, got.header["Retry-After"])
			return got, err
		}
	}
}

// withDeadList crawls by the rule of scrapy-rotating-proxies.
func withDeadList(t *testing.T, s *site) result {
	return s.runs(func(number, length int) result {
		rr, draws := &roundRobin{site: s, idle: map[tunnel][]time.Duration{}}, 0
		list := mocknet.NewDeadList(len(s.exits), func() float64 {
			draws++
			return chance("dead list", s.seed, draws)
		})
		get := func(ctx context.Context, host, path string, header http.Header) (got reply, err error) {
			for range mocknet.DeadListAttempts {
				from := list.Pick()
				got, err = rr.send(ctx, tunnel{from, host}, path, header)
				good := err == nil && (got.status == http.StatusOK || got.status == http.StatusFound)
				list.Note(from, good)
				if good || ctx.Err() != nil {
					break
				}
			}
			return got, err
		}
		return runCrawler(t.Context(), s, func(int) getter { return get }, number, length, nil)
	})
}
