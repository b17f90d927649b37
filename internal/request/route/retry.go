package route

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

// plan decides what follows a failed attempt that has been judged, and prepares it. It reports whether there is another attempt.
func (r *Route) plan(a *attempt) bool {
	f := r.facts(a)
	s := next(f)
	a.exitSuspect = a.exitSuspect && (!s.again || !f.keepsExit)
	if r.pause = s.pause; s.onlyFallback {
		r.resort.ask = askingOnly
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

// barred returns the proxies that have rate-limited the URL, and the time until the first of them may be asked again.
func (r *Route) barred() (proxies []string, first time.Duration) {
	for _, b := range r.bars {
		if left := time.Until(b.Until); left > 0 {
			proxies, first = append(proxies, b.Proxy), min(cmp.Or(first, left), left)
		}
	}
	return proxies, first
}

// awaitBar waits for the first bar to end, if bars are why there is no proxy. It returns nil to ask again, or else the error.
func (r *Route) awaitBar(ctx context.Context, err error) error {
	none, refused := errors.AsType[*lease.NoMatch](err)
	_, wait := r.barred()
	switch {
	case wait == 0 || refused && (none.Considered > 0 || none.Excluded == 0) || !refused && err != nil:
		return err
	case wait > r.request.Wait, r.visit.Budget(blame.Limited) != blame.Ample && !r.held:
		return &HeldError{wait}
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
