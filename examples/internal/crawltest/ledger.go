package crawltest

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/proxy"
)

// entry is a lease that the fleet has granted.
type entry struct {
	host, name     string // of its proxy
	granted, ended time.Time
	reports        []string
}

// store is the part of a fleet's client that a ledger passes on.
type store interface {
	lease.Store
	lease.Pacer
	lease.SignStore
}

// ledger is a lease store in front of a fleet's, with an API of its own. So it sees every grant, report and release, whichever call
// of the crawler has caused it.
type ledger struct {
	store
	server *httptest.Server

	mu      sync.Mutex
	entries map[string]*entry // by lease
}

func newLedger(fleet string) (*ledger, error) {
	to, err := url.Parse(fleet)
	if err != nil {
		return nil, err
	}
	remote, err := client.New(client.Config{BaseURL: fleet})
	if err != nil {
		return nil, err
	}
	l := &ledger{store: remote, entries: map[string]*entry{}}
	api, err := discovery.New(discovery.Config{Proxies: proxy.NewMemory(proxy.MemoryConfig{Fleet: "crawl"}), Leases: l})
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("/v1/leases", api)
	mux.Handle("/v1/leases/", api)
	mux.Handle("/v1/history", api)
	mux.Handle("/", &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }, ErrorLog: log.New(io.Discard, "", 0)})
	l.server = httptest.NewServer(mux)
	return l, nil
}

// Acquire records a grant before the crawler receives it.
func (l *ledger) Acquire(ctx context.Context, r lease.Request) (lease.Grant, error) {
	grant, err := l.store.Acquire(ctx, r)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, g := range grant.Leases {
		l.entries[g.ID] = &entry{host: g.Proxy.Host, name: g.Proxy.FullName(), granted: time.Now()}
	}
	return grant, err
}

// Report records an outcome.
func (l *ledger) Report(ctx context.Context, id string, r lease.Report) error {
	l.mu.Lock()
	if e := l.entries[id]; e != nil {
		e.reports = append(e.reports, string(r.Outcome))
	}
	l.mu.Unlock()
	return l.store.Report(ctx, id, r)
}

// Release records the time after which the crawler must not use the lease.
func (l *ledger) Release(ctx context.Context, id string) error {
	l.mu.Lock()
	if e := l.entries[id]; e != nil && e.ended.IsZero() {
		e.ended = time.Now()
	}
	l.mu.Unlock()
	return l.store.Release(ctx, id)
}
