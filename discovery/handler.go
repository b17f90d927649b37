package discovery

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
	"github.com/proxyfleet/fleet/internal/shortage"
)

// The patterns of routes that are treated differently.
const (
	healthzRoute = "GET /healthz"
	readyzRoute  = "GET /readyz"
	renewRoute   = "POST /v1/leases/{id}/renew"
	reportRoute  = "POST /v1/leases/{id}/report"
	releaseRoute = "DELETE /v1/leases/{id}"
	leasesRoute  = "GET /v1/leases"
	backupRoute  = "GET /v1/backup"
	planRoute    = "GET /v1/gc/plan"
)

// public reports whether a route is a health endpoint. These need no token and make no span.
func public(route string) bool { return route == healthzRoute || route == readyzRoute }

// routeName returns the name of a route in logs, metrics and traces.
func routeName(route string) string { return cmp.Or(strings.TrimSuffix(route, "{$}"), "unmatched") }

// api is the handler.
type api struct {
	Config
	mux          *http.ServeMux
	pages        *pages
	admission    *admission
	shortage     shortage.Warner
	lists, plans semaphore
}

// New returns the handler of the API. Its error lists all problems of the configuration.
func New(c Config) (http.Handler, error) {
	gate, gateErr := newGate(c)
	if err := errors.Join(c.validate(), gateErr); err != nil {
		return nil, err
	}
	if gate.open() {
		c.Peers = nil // this replica authenticates no client, so the leader must
	}
	a := &api{
		Config: c.withDefaults(), mux: http.NewServeMux(), pages: newPages(c.Name),
		lists: make(semaphore, maxLists), plans: make(semaphore, maxPlans),
	}
	a.admission = &admission{limit: int64(a.MaxRequests), log: a.Logger}
	a.mux.HandleFunc(healthzRoute, healthz)
	a.mux.HandleFunc(readyzRoute, a.answering(a.readyz))
	a.mux.HandleFunc("GET /{$}", a.showing(a.pageOnLeader(a.fleetPage)))
	a.mux.HandleFunc("GET /proxies/{namespace}/{name}", a.showing(a.pageOnLeader(withoutQuery(a.proxyPage))))
	for pattern, serve := range map[string]endpoint{
		"GET /v1/proxies":                                  a.onLeaderIfPreferred(a.listProxies),
		"GET /v1/proxies/{namespace}/{name}":               withoutQuery(a.getProxy),
		"POST /v1/proxies/{namespace}/{name}/skip-cleanup": withoutQuery(a.skipCleanup),
		"POST /v1/proxies/{namespace}/{name}/retry":        withoutQuery(a.retry),
		"POST /v1/proxies/{namespace}/{name}/drain":        withoutQuery(a.drain),
		"DELETE /v1/proxies/{namespace}/{name}/drain":      withoutQuery(a.undrain),
		"GET /v1/proxies/{namespace}/{name}/explain":       a.onLeader(explainTimeout, withoutQuery(a.explain)),
		"POST /v1/leases":                                  a.onLeader(0, withoutQuery(a.acquire)),
		leasesRoute:                                        a.onLeader(0, a.listLeases),
		renewRoute:                                         a.onLeader(0, withoutQuery(a.renew)),
		reportRoute:                                        a.onLeader(0, withoutQuery(a.report)),
		releaseRoute:                                       a.onLeader(0, withoutQuery(a.release)),
		"POST /v1/leases/{id}/admit":                       a.onLeader(0, withoutQuery(a.admit)),
		"GET /v1/targets":                                  a.onLeader(0, withoutQuery(a.listTargets)),
		"GET /v1/traffic":                                  a.onLeader(0, withoutQuery(a.getTraffic)),
		"POST /v1/traffic":                                 a.onLeader(0, withoutQuery(a.addTraffic)),
		"GET /v1/cooldowns":                                a.onLeader(0, a.listCooldowns),
		"DELETE /v1/cooldowns":                             a.onLeader(0, a.clearCooldowns),
		"GET /v1/providers":                                a.onLeader(0, withoutQuery(a.listProviders)),
		"GET /v1/sources":                                  a.onLeader(0, withoutQuery(a.listSources)),
		"GET /v1/pools":                                    a.onLeader(0, withoutQuery(a.listPools)),
		planRoute:                                          a.onLeader(sweepTimeout, withoutQuery(a.planSweep)),
		"POST /v1/gc/sweep":                                a.onLeader(sweepTimeout, withoutQuery(a.sweep)),
		"POST /v1/gc/allow":                                a.onLeader(0, withoutQuery(a.allowSweep)),
		"GET /v1/ca":                                       withoutQuery(a.getCA),
		backupRoute:                                        withoutQuery(a.backup),
	} {
		a.mux.HandleFunc(pattern, a.answering(serve))
	}
	// The outermost layer comes first.
	return a.traced(a.recovered(a.logged(bounded(gate.guarded(a.admitted(a.audited(a.routed))))))), nil
}

// endpoint serves one route. It answers, or returns an error and has written nothing.
type endpoint func(w http.ResponseWriter, r *http.Request) error

func (a *api) answering(serve endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := serve(w, r); err != nil {
			a.fail(w, r, err)
		}
	}
}

// withoutQuery refuses all query parameters, so that none is silently ignored.
func withoutQuery(serve endpoint) endpoint {
	return func(w http.ResponseWriter, r *http.Request) error {
		if _, err := readQuery(r, func(string) bool { return false }); err != nil {
			return err
		}
		return serve(w, r)
	}
}

// routed dispatches a request. Unlike the mux, it answers 404 and 405 in JSON.
func (a *api) routed(w *response, r *http.Request) {
	if r.Pattern != "" {
		a.mux.ServeHTTP(w, r)
		return
	}
	unmatched, _ := a.mux.Handler(r)
	plain := headersOnly{}
	unmatched.ServeHTTP(plain, r)
	if allow := plain.Header().Get("Allow"); allow != "" {
		w.Header().Set("Allow", allow)
		a.fail(w, r, &problem{http.StatusMethodNotAllowed, wire.MethodNotAllowed, "this path takes " + allow + " only"})
		return
	}
	a.fail(w, r, &problem{http.StatusNotFound, wire.NotFound, "the API has no such path"})
}

// headersOnly is a response writer that discards all but the headers.
type headersOnly http.Header

func (h headersOnly) Header() http.Header         { return http.Header(h) }
func (h headersOnly) Write(b []byte) (int, error) { return len(b), nil }
func (h headersOnly) WriteHeader(int)             {}

// healthz is the liveness endpoint.
func healthz(w http.ResponseWriter, _ *http.Request) { writeOK(w) }

// readyz is the readiness endpoint.
func (a *api) readyz(w http.ResponseWriter, r *http.Request) error {
	if err := a.ready(w, r); err != nil {
		return err
	}
	writeOK(w)
	for _, warning := range a.warnings() {
		_, _ = w.Write(withoutControls([]byte("warning: " + warning + "\n")))
	}
	return nil
}

// warnings returns the current warnings, each as one bounded line.
func (a *api) warnings() []string {
	return showEach(a.Warnings(), func(text string) string { return strings.Join(strings.Fields(clip(text, maxMessage)), " ") })
}

// ready returns the error for a server that is not ready, or nil.
func (a *api) ready(w http.ResponseWriter, r *http.Request) error {
	err := a.Ready(r.Context())
	if err == nil {
		return nil
	}
	setRetryAfter(w, time.Second)
	return &problem{http.StatusServiceUnavailable, wire.NotReady, "not ready: " + err.Error()}
}

func writeOK(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, "ok\n")
}
