package route

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/request/classify"
	"github.com/proxyfleet/fleet/internal/request/upstream"
	"github.com/proxyfleet/fleet/lease"
)

// minCopyAfter is the time without an answer after which a request of a patient router gets a copy, whatever it may name. Its
// connection is then more likely dead than its page slow.
const minCopyAfter = 30 * time.Second

// hedge runs a request through a second proxy when the first is late. The late transfers go on beside the new one, because only the
// first answer shows whether the address was slow or the page. The client gets that answer, and the others are canceled.
//
// It decides which requests are hedged, and how many copies the site may receive. The history suggests the time, from the usual answers
// of the site, and roundTrip.hedgeAfter keeps a sticky session from a second address. The zero value has no late transfer.
//
// A transfer that stays silent for far longer gets one more copy, on a new connection. That may use the same proxy.
type hedge struct {
	late     []*transfer
	answered context.Context // ends when winner is set
	announce context.CancelFunc
	winner   *atomic.Pointer[transfer]
	hasCopy  *atomic.Bool // a late transfer has been silent; nil without late ones
}

// isCopying reports whether a late transfer has got a copy.
func (h *hedge) isCopying() bool { return h.hasCopy != nil && h.hasCopy.Load() }

// patience returns the time after which a transfer is late, or 0 if it is not hedged. lateAfter is what the history suggests, or 0.
func (h *hedge) patience(x *transfer, lateAfter time.Duration) time.Duration {
	switch a := x.attempt; {
	case h.isCopying(), x.rules.Custom != nil, !mayOverlap(x.request), a.Follows && !a.Rotating:
		return 0
	case !a.Rotating:
		return lateAfter << len(h.late)
	case lateAfter == 0 && x.rules.Relayed: // no tunnel shows whether the exit is alive
		return a.exitPatience
	}
	return grown(lateAfter, len(h.late))
}

// permits returns what bounds the copies of a request. Of two answers one is dropped, which loses a page if each GET advances a cursor.
// So by default only a request that can hardly name such state is sent twice.
func (h *hedge) permits(req *http.Request, repeat lease.Repeat) permits {
	switch {
	case h.isCopying(): // it is the last hedged request, and only retries follow it
		return nil
	case len(h.late) > 0:
		return h.late[0].gate.permits
	case repeat == lease.RepeatGET, repeat == lease.RepeatPOST:
		return nil
	case repeat == lease.RepeatNone, req.URL.RawQuery != "", req.URL.User != nil, mayHaveLogin(req.Header):
		return make(permits, 1)
	}
	return make(permits, 2)
}

// start sends a transfer. It returns the time after which that is late, or 0 if it is not hedged.
func (h *hedge) start(x *transfer, body io.ReadCloser, lateAfter time.Duration) time.Duration {
	patience := h.patience(x, lateAfter)
	h.leaveBehind(x)
	x.gate.permits = h.permits(x.request, x.attempt.Repeat)
	x.send(body, patience > 0 || len(h.late) > 0 || mayCopy(x))
	return patience
}

// leaveBehind cancels the late transfers of a session that goes on at another address, because the answer must come from there.
func (h *hedge) leaveBehind(next *transfer) {
	if next.origin.Session == "" || len(h.late) == 0 || h.late[0].gate.permits.areTaken() {
		return
	}
	if first := h.late[0].attempt; next.attempt.Proxy != first.Proxy || (first.Rotating && first.Verdict().Fault != "") {
		h.cancel(nil)
	}
}

// first waits for x or a late transfer. It returns nil if x has been connecting, or waiting for the response, for longer than the
// patience. A patience of 0 has no end.
func (h *hedge) first(x *transfer, patience time.Duration) *transfer {
	for {
		var overdue <-chan time.Time
		if patience > 0 {
			overdue = time.After(patience - x.exchange.Waited())
		}
		select {
		case <-x.exchange.Done():
			return x
		case <-h.done():
			return h.winner.Load()
		case <-overdue:
			if x.exchange.Waited() >= patience {
				return nil
			}
		}
	}
}

// awaitSilence returns the first transfer whose request has had no answer for some time. It returns nil as soon as x is done, a late
// transfer wins, or none is running. x may be nil.
func (h *hedge) awaitSilence(x *transfer, after time.Duration) *transfer {
	var done <-chan struct{}
	if x != nil {
		done = x.exchange.Done()
	}
	for {
		oldest, waited := h.longestWaiting(x)
		if oldest == nil || waited >= after {
			return oldest
		}
		select {
		case <-done:
			return nil
		case <-h.done():
			return nil
		case <-oldest.exchange.Done():
		case <-time.After(after - waited):
		}
	}
}

// longestWaiting returns the running transfer that has waited longest for an answer, or nil. One that has not sent its request has not
// waited. x is the current transfer, or nil.
func (h *hedge) longestWaiting(x *transfer) (oldest *transfer, waited time.Duration) {
	consider := func(other *transfer) {
		if other == nil || !other.isRunning() {
			return
		}
		var d time.Duration
		if other.exchange.Sent() {
			d = other.exchange.Waited()
		}
		if oldest == nil || d > waited {
			oldest, waited = other, d
		}
	}
	for _, late := range h.late {
		consider(late)
	}
	consider(x)
	return oldest, waited
}

// isRunning reports whether a late transfer may still get its answer.
func (h *hedge) isRunning() bool { return slices.ContainsFunc(h.late, (*transfer).isRunning) }

// markLate gives an attempt the result of being late, which is no refusal yet.
func markLate(x *transfer) {
	a := x.attempt
	a.late, a.Pending = true, true
	a.setResult(classify.Late(x.exchange.Stage(), a.Rotating))
}

// markSilent notes that a late transfer gets a copy. A reused connection may have died while it was idle, which shows nothing about the
// site or the proxy.
func (h *hedge) markSilent(x *transfer) {
	h.hasCopy.Store(true)
	x.attempt.silent = true
	if x.exchange.Reused() {
		x.attempt.Result = classify.Result{}
	}
}

// add lets a late transfer go on in the background.
func (h *hedge) add(x *transfer) {
	if len(h.late) == 0 {
		h.answered, h.announce = context.WithCancel(context.Background())
		h.winner, h.hasCopy = new(atomic.Pointer[transfer]), new(atomic.Bool)
	}
	h.late = append(h.late, x)
	winner, announce, hasCopy := h.winner, h.announce, h.hasCopy
	go func() {
		<-x.exchange.Done()
		if !endsWait(x) {
			x.attempt.release() // retries that kept their leases could wait for each other
			return
		}
		if resp, _, err := x.exchange.Response(); err == nil && hasCopy.Load() && saysBusy(resp.StatusCode) { //nolint:bodyclose // the transfer closes it
			return // some long polls give way to the next one
		}
		winner.CompareAndSwap(nil, x)
		announce()
	}()
}

// endsWait reports whether a transfer that is done ends the wait for the others: it has a response, or none of them may send.
func endsWait(x *transfer) bool {
	_, _, err := x.exchange.Response() //nolint:bodyclose // the transfer closes it
	return err == nil || x.gate.isOnlySender()
}

// done returns a channel that is closed when a late transfer wins.
func (h *hedge) done() <-chan struct{} {
	if len(h.late) == 0 {
		return nil
	}
	return h.answered.Done()
}

// until returns a context that also ends when a late transfer wins.
func (h *hedge) until(ctx context.Context) (context.Context, context.CancelFunc) {
	if len(h.late) == 0 {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(h.answered, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// awaitWinner waits for the late transfers. It returns the first with a response, or nil if all have failed or the oldest has waited for
// longer than the patience. A patience of 0 has no end.
func (h *hedge) awaitWinner(patience time.Duration) *transfer {
	var overdue <-chan time.Time
	if _, waited := h.longestWaiting(nil); patience > 0 && h.isRunning() {
		overdue = time.After(max(patience-waited, time.Nanosecond))
	}
	for _, x := range h.late {
		select {
		case <-x.exchange.Done():
			if endsWait(x) {
				return x
			}
		case <-h.done():
			return h.winner.Load()
		case <-overdue:
			return h.winner.Load()
		}
	}
	return nil
}

// prefer cancels all transfers but a late one that has won. latest is the one that has begun last. Those that were no faster have
// shown nothing.
func (h *hedge) prefer(winner, latest *transfer) {
	h.excuse()
	if a := latest.attempt; a.Pending {
		a.Result, a.Pending = classify.Result{}, false
	}
	if latest != winner {
		latest.abort()
	}
	h.cancel(winner)
}

// settle applies the result of a transfer to the late ones. They count as unanswered only if it has got the page before it was late itself,
// or if it is a copy that their own proxy has given no connection.
func (h *hedge) settle(x *transfer, result classify.Result, lateAfter time.Duration) {
	if x.attempt.repeatsLogin() && cannotConnect(x, result) {
		h.cancel(nil)
		return
	}
	served := result.Kind.Succeeded() && result.Status < http.StatusBadRequest
	if h.isCopying() { // a site may redirect the copy to a page that says "busy"
		served, lateAfter = served && result.Kind != classify.Redirected, cmp.Or(lateAfter, givenUpAfter)
	}
	if !served && !x.gate.isOnlySender() {
		return
	}
	if !served || result.Took >= lateAfter {
		h.excuse()
	}
	h.cancel(nil)
}

// cannotConnect reports whether the proxy of a transfer is gone. One that turns a connection down may only be at its limit.
func cannotConnect(x *transfer, result classify.Result) bool {
	if x.failure == nil || x.failure.By == Client {
		return false
	}
	return x.attempt.proxySilent || (!result.Sent && (TimedOut(x.failure) || result.Kind == classify.Unusable) && x.failure.Status == 0)
}

// excuse notes that the late transfers were no slower than the page is.
func (h *hedge) excuse() {
	for _, x := range h.late {
		x.attempt.Result = classify.Result{}
	}
}

// cancel ends all late transfers but one, which may be nil.
func (h *hedge) cancel(except *transfer) {
	for _, x := range h.late {
		x.attempt.Pending = false
		if x != except {
			x.abort()
		}
	}
	if len(h.late) > 0 {
		h.announce()
	}
	*h = hedge{}
}

// mayCopy reports whether a transfer that stays silent may get a copy. Without Config.Patient it times out, and is retried.
func mayCopy(x *transfer) bool {
	return x.sender.cfg.Patient && x.attempt.MayResend && mayOverlap(x.request)
}

// copyAfter returns the time after which a request is silent. lateAfter is as in [hedge.patience], and leaves a hedged request its time.
func copyAfter(lateAfter time.Duration) time.Duration { return max(minCopyAfter, lateAfter*3/2) }

// saysBusy reports whether a site may have answered with a status because it has another copy of the request.
func saysBusy(status int) bool {
	switch status {
	case http.StatusConflict, http.StatusLocked, http.StatusTooEarly, http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return true
	}
	return false
}

// mayOverlap reports whether a site may work on a request twice concurrently, and is expected to answer it immediately.
func mayOverlap(r *http.Request) bool {
	safe := r.Method == "" || r.Method == http.MethodGet || r.Method == http.MethodHead
	return safe && !upstream.HasBody(r) && r.Header.Get("Upgrade") == "" && r.Header.Get("Accept") != "text/event-stream"
}

// mayHaveLogin reports whether the name of a header suggests credentials. It errs on the side of yes, unlike namesKey.
func mayHaveLogin(h http.Header) bool {
	for name := range h {
		name = strings.ToLower(name)
		for _, word := range [...]string{"auth", "cookie", "key", "secret", "session", "signature", "token"} {
			if strings.Contains(name, word) {
				return true
			}
		}
	}
	return false
}
