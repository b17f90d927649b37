package route

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/internal/request/keeper"
	"github.com/proxyfleet/fleet/lease"
)

// plan decides what follows a failed attempt that has been judged, and prepares it. It reports whether there is another attempt.
func (r *Route) plan(a *attempt) bool {
	f := r.facts(a)
	s := next(f)
	a.exitSuspect = a.exitSuspect && (!s.again || !f.keepsExit)
	r.pause, r.resort.ask = s.pause, s.fallback
	if s.brief {
		r.request.Wait = min(r.request.Wait, limitPause)
	}
	if a.retryAfter > 0 && r.compares() { // a report may have left it out, because it may be only that of the URL
		r.bars = slices.Concat(r.bars, r.visit.Bars())
	}
	switch s.exclude {
	case excludeExit:
		r.excluded = append(r.excluded, a.lease.ID)
	case excludeBriefly:
		r.bars = append(slices.Clip(r.bars), blame.Bar{Proxy: a.Proxy, Until: time.Now().Add(cmp.Or(a.retryAfter, limitPause))})
	case excludeProxy:
		r.excluded = append(r.excluded, a.Proxy)
	case excludeNothing:
	}
	return s.again
}

func (r *Route) facts(a *attempt) facts {
	f := facts{
		evidence: a.Evidence, fault: a.fault, retryAfter: a.retryAfter, busy: a.busy, late: a.pending, unclear: a.unclear, held: a.held,
		rotating: a.Rotating, fallback: a.lease.Fallback, vendorRefuses: a.refusedByVendor(), exitSuspect: a.exitSuspect, keepsExit: r.keepsExit(a),
		attempts: len(r.attempts), left: r.retriesLeft(nil), wait: r.request.Wait,
		session: r.request.Session != "", classified: r.rt.cfg.Classify != nil, mayResort: r.mayResort(),
		broken: r.advice.Once, doubted: r.doubts(a), resorting: r.rt.resorting.Get(r.request.Target),
	}
	if r.compares() {
		f.credentials, f.served, f.budget = r.visit.Credentials, r.visit.HasServed(), r.visit.Budget(a.kind())
	}
	return f
}

// kind returns the kind of failure whose budget pays for a retry.
func (a *attempt) kind() blame.Evidence {
	if a.late {
		return blame.Late
	}
	return a.Evidence
}

// noteRetries tells the budget whether the retries of a request have got its page.
func (r *Route) noteRetries() {
	first, last := slices.MinFunc(r.attempts, func(a, b *attempt) int { return a.began.Compare(b.began) }), r.last()
	explained := slices.ContainsFunc(r.attempts, func(a *attempt) bool { return a.held || a.fault != "" || a.Rotating })
	if len(r.attempts) > 1 && r.compares() && !explained && (first.late || last.Evidence != blame.None) {
		r.visit.Retried(first.kind(), len(r.attempts)-1, r.paused, last != first && !last.late && last.Evidence.Succeeded())
	}
}

// barred returns the proxies that a search excludes because they have rate-limited the URL, and the time until the first of them may
// be asked again. A session does not move for one URL.
func (r *Route) barred() (proxies []string, first time.Duration) {
	if r.request.Session != "" {
		return nil, 0
	}
	for _, b := range r.bars {
		if left := time.Until(b.Until); left > 0 {
			proxies, first = append(proxies, b.Proxy), min(cmp.Or(first, left), left)
		}
	}
	return proxies, first
}

// barWait returns for how long a bar keeps the request from the result of a search, or 0. A session is granted its proxy in spite
// of a bar, because only the store knows which that is.
func (r *Route) barWait(l *keeper.Lease, err error) time.Duration {
	if err == nil {
		if i := slices.IndexFunc(r.bars, func(b blame.Bar) bool { return b.Proxy == l.Proxy.FullName() && time.Now().Before(b.Until) }); i >= 0 {
			return time.Until(r.bars[i].Until)
		}
		return 0
	}
	if none, refused := errors.AsType[*lease.NoMatch](err); !refused || none.Considered > 0 || none.Excluded == 0 {
		return 0
	}
	_, first := r.barred()
	return first
}

// awaitBar waits for a bar to end, if that is likely to help.
func (r *Route) awaitBar(ctx context.Context, wait time.Duration) error {
	if wait > r.request.Wait || r.visit.Budget(blame.Limited) != blame.Ample && !r.held {
		return &HeldError{wait, r.visit.QuotaReset()}
	}
	return r.sleep(ctx, wait)
}

// sleep spends a part of the wait on a retry.
func (r *Route) sleep(ctx context.Context, d time.Duration) error {
	if r.request.Wait, r.paused = r.request.Wait-d, r.paused+d; d > 0 && !pause.For(ctx, d) {
		return ctx.Err()
	}
	return nil
}
