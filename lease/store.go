package lease

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/proxyfleet/fleet/internal/custom/decorator"
)

// Store grants leases. To wrap one, see [As].
//
// A lease is the right to send requests through one proxy. It is open from its grant until it is released or its time to live
// (TTL) has passed; then it has ended. A target names the site that a lease is for, usually by its registrable domain. The
// empty target means no site in particular.
//
// A cooldown keeps a proxy from one target for a window of time after a ban. After the window the pair of proxy and target is
// half open: one lease, the trial, may use it. The pair opens when the trial reports [OK] or ends without a report, or after a
// further window without a trial. Another ban starts a longer window. The length is reset by a success, or by a whole window
// without a ban. A cooldown for the empty target keeps the proxy from all leases. If the store knows the exit of a proxy, the
// address that sites see, bans belong to the exit: its proxies share each window and its one trial.
//
// A sticky session is a name for requests that should go through one proxy. It keeps the proxy of its last grant while that is free.
// If only a [Rule] holds the proxy back, a request for one lease waits for it instead of moving. Request.Stay adds other obstacles.
// The same name with another selector is another session, which begins on the proxy of the first if that matches. A store may forget
// a session that has no open lease.
//
// A fallback proxy is granted only while all regular proxies that match a request are unhealthy or refused by its target, or for
// Request.Fallback. A cooldown after a rate limit is no refusal. Unless all are unhealthy, a target gets one such grant a minute until
// that has a page: it reports [OK] or, without Request.Spread and Request.Fallback, is renewed or released without a report.
//
// All methods are safe for concurrent use, and each takes effect at one instant between its call and its return. Any of them may
// return [ErrNotReady] or the error of its context; the call may then have taken effect or not. Renew, Release and Report are
// safe to repeat, and so is Acquire with the same Request.ID.
type Store interface {
	// Acquire grants all leases that the request asks for, each on a different proxy, or none. It waits for free proxies until
	// Request.Wait has passed or ctx ends. Requests with the same client, selector, target, count and exclusions are served in
	// the order of arrival, or of Request.Began. A grant to a caller that has gone is revoked.
	// A store need not wait for quotas that stay spent much longer.
	//
	// If no proxy that matches is free, the error is a [*NoMatch], which says why; the caller tries again later, or asks for
	// less. [ErrTTL], [ErrRequestMismatch], [ErrSelectorConflict] and [ErrNotSupported] mean that repeating the request cannot help.
	Acquire(ctx context.Context, r Request) (Grant, error)

	// Renew makes an open lease last for ttl from now, even if that shortens it. A ttl of 0 reuses the lease's TTL.
	//
	// The error is [ErrUnknown] if the lease has ended or was never granted, and [ErrProxyGone] if its proxy no longer exists, was
	// replaced by another one of the same name, or has passed the end of its drain; the caller then acquires a new lease. It is
	// [ErrTTL] if the ttl is negative or above the store's maximum.
	Renew(ctx context.Context, id string, ttl time.Duration) (Lease, error)

	// Release ends a lease. It is no error if the lease has ended or is unknown.
	Release(ctx context.Context, id string) error

	// Report records the outcome of using a lease. It may be called any number of times while the lease is open, and for one
	// cooldown window after its end, because a crawler may notice a ban late.
	//
	// A report of [RateLimited] or [Banned] starts a cooldown of the lease's proxy for the report's target, or else the lease's,
	// or else all targets. Each lease starts one window per pair, and only Report.RetryAfter extends a running window. A report of
	// [OK] on a pair that is not cooling, by the trial if there is one, ends a series of windows.
	//
	// The error is [ErrInvalidResult] for an outcome that the store does not know, and [ErrUnknown] for a lease that was
	// never granted or ended too long ago. Both are final. A report on a proxy that is gone or was replaced is accepted,
	// and affects only the exit that the proxy had at the grant.
	Report(ctx context.Context, id string, r Report) error
}

// Request describes the leases to acquire. The zero value asks for any proxy, for the store's default TTL.
// Most callers need only Target, Wait, Selector and Session. A retry loop around [Do] also sets
// Attempt.
type Request struct {
	// ID makes the request idempotent: while its leases are open, the same request with the same ID gets them again. Use a unique
	// value, such as [crypto/rand.Text]. Defaults to none.
	ID string
	// Selector lists the attributes that a proxy must have, each with exactly that value. An empty one matches every proxy.
	// The key "country" also matches the attribute "countryName", and a rotating proxy whose login takes the country.
	Selector map[string]string
	// Target is the site that the lease is for. A proxy in cooldown for it is not granted.
	Target string
	// TTL is how long the lease lasts unless it is renewed. Defaults to the store's default.
	TTL time.Duration
	// Wait is how long to wait for a proxy to come free. Defaults to no wait. A store that cannot wait answers [ErrNotSupported].
	Wait time.Duration
	// Session names a series of requests that should go through one proxy for as long as that is possible. Defaults to
	// none. A store without sessions answers [ErrNotSupported].
	Session string
	// Count is the number of leases, all of which are granted or none. Defaults to 1. A request that waits for several reserves
	// none, so requests for one can starve it. A store that grants only single leases answers [ErrNotSupported].
	Count int
	// Exclude lists proxies that must not be granted, by [Endpoint.FullName]. A session whose proxy is usable but excluded gets
	// another one for this lease, and moves there only if the lease reports [OK] while it is open. A store may ignore the list,
	// and so does the repetition of a granted request, so check the grant. Remote stores accept 100 names. Defaults to none.
	//
	// The ID of an earlier lease of the session on a rotating proxy excludes only the exit of that lease, in the same way.
	Exclude []string
	// Spread asks for the policy [Spread], unless the store's configuration or the rule of the target names a policy. A store may
	// ignore it. Defaults to false.
	Spread bool
	// Transient marks a holder that ends with the store's process. The [Log] does not get the lease, so it is neither restored nor
	// handed over, and Acquire, Renew, Release and reports of [OK] do not wait for a write. The log still gets cooldowns and the
	// proxy of the session. The store of a server treats a client's lease without a session in that way until it is renewed or the
	// server stops. Other remote stores ignore it. Defaults to false.
	Transient bool
	// Stay makes a request for one lease wait for the proxy of its session instead of moving: while the proxy is at capacity, and
	// during a cooldown for a Detected [RateLimited] that ends within this time. Another lease's trial after such a cooldown is no
	// obstacle. Stay may exceed Wait, if the caller will ask again. A store may ignore it. Defaults to moving.
	Stay time.Duration
	// Fallback asks for a fallback proxy, because the regular ones that the caller has tried were refused. Set it only after a lease
	// with HasFallback. Defaults to false.
	Fallback bool
	// Follows is the ID of an earlier lease, whose proxy and exit a request for one lease should get again, as for a redirect. The
	// request waits for the pace of that proxy, and takes another after any other obstacle. A session takes precedence. A store may
	// ignore it. Defaults to none.
	Follows string
	// Prefer lists proxies by [Endpoint.FullName]. A request for one lease gets the first that is free immediately, or else the choice of
	// the policy. A session and Follows take precedence. A store may ignore it, and remote ones do. Defaults to none.
	Prefer []string `json:"-"`
	// Movable marks a holder that can take another proxy if this one is dead. Its request for one lease then does not wait for the probe
	// of a stale proxy, unless it has a session or selects a country; see Lease.Probing. A store may ignore it. Defaults to false.
	Movable bool `json:"-"`
	// Client names the crawler that asks. Clients that wait for the same target take turns, so that one with many requests does not
	// starve the others. A store may ignore it. Defaults to one unnamed client, or over the API to the name of the token.
	Client string
	// Part names a part of the target that has a limit of its own, such as one host. [Memory] keeps a learned pace and a quota for
	// each part, unless the rule of the target sets a limit, [PaceFixed] or [PaceNone]. Bans hold for all parts. A store may ignore it, and remote
	// ones do. Defaults to the part without a name.
	Part string
	// Owner names the team that asks, such as the name of a token. While several have asked within ten minutes, [Memory] keeps a few
	// leases free for each, together at most a quarter. A proxy that mostly one reports as [Failed] is suspended only for that one. A
	// store may ignore it, and a server sets it itself. Defaults to one unnamed owner.
	Owner string
	// Attempt is the number of earlier attempts of the caller's request. Under a policy that prefers some proxies, [Memory] gives every
	// third and fourth attempt another kind. A store may ignore it, and a server counts the attempts itself. Defaults to 0.
	Attempt int
	// Began is when the caller first asked for a proxy for its request. A retry, or a call that follows one whose Wait has passed, then
	// keeps its place among the waiting requests of its Client. A store may ignore it, and remote ones do. Defaults to now.
	Began time.Time `json:"-"`
}

// Grant is the result of a successful request.
type Grant struct {
	// Leases holds the requested number of leases.
	Leases []Lease
	// Moved means that the request's session had another proxy before.
	Moved bool
}

// Lease is the right to use a proxy until Expires.
type Lease struct {
	// ID names the lease in Renew, Release and Report. It authorises these calls, and cannot be guessed.
	ID string
	// Proxy is where to send requests.
	Proxy Endpoint
	// Target is the target of the request.
	Target string
	// Expires is when the lease ends unless it is renewed or released before.
	Expires time.Time
	// TTL is the time from the grant, or from the last renewal, to Expires.
	TTL time.Duration
	// Incarnation distinguishes successive instances of the proxy. It is empty if the store does not know it.
	Incarnation string
	// Exit is the address that sites saw of the proxy at the time of the grant. It is empty if the store does not know it.
	Exit string
	// Paced reports whether each request after the first needs [Pacer.Admit], as of the grant or the last renewal.
	Paced bool
	// Draining reports whether the proxy is being taken out of service, or is a fallback proxy that is no longer needed. The holder
	// takes another lease for new requests, and renews this one until its open requests have ended.
	Draining bool
	// Probing is how long the probe of the proxy may take, if a request with Request.Movable has not waited for it. A renewal after that
	// time has Draining unless the probe has passed.
	Probing time.Duration
	// Fallback reports whether the proxy is a fallback proxy, and HasFallback whether the store has any.
	Fallback, HasFallback bool
	// Pacing describes how the store paces the target, as of the grant.
	Pacing Pacing
	// Country is the code, in lower case, that the selector of the request or of its rule has put into the login of the proxy, or empty.
	Country string
}

// Pacing is what a holder that compares refusals must know about the pace of its target. The zero value means the defaults.
type Pacing struct {
	// Interval is the least time between two requests through the proxy, or 0. The store keeps it between grants. A holder that
	// must connect first keeps it between the moments at which it sends.
	Interval time.Duration
	// Scout reports whether the proxy runs ahead of the learned pace, to find out whether the limit has gone, or tries
	// the pace of an earlier process. The holder reports a refusal of the limit without comparing it.
	Scout bool
	// Fixed reports whether the target has [PaceFixed].
	Fixed bool
	// None reports whether the target has [PaceNone]. JSON omits false, because servers up to 0.9.0 refuse unknown fields.
	None bool `json:",omitzero"`
	// IgnoreRetryAfter is that of the target's rule.
	IgnoreRetryAfter bool
	// MaxCooldown is that of the target's rule, or 0 for the default of [Config].
	MaxCooldown time.Duration
	// Repeat is that of the target's rule.
	Repeat Repeat
}

// Outcome is how the use of a lease went.
type Outcome string

const (
	// OK means that the target answered as it should.
	OK Outcome = "ok"
	// RateLimited means that the target asked for fewer requests. It starts a cooldown.
	RateLimited Outcome = "rate_limited"
	// Banned means that the target refused the proxy. It starts a cooldown.
	Banned Outcome = "banned"
	// Failed means that the proxy itself did not work. It starts no cooldown, but asks for a probe. [Memory] offers the proxy last
	// for 30 seconds. After three such leases in a row it suspends the proxy for 30 seconds, doubling up to 10 minutes; see Request.Owner.
	// On a rotating proxy it means the exit of the lease: its session gets another, and the rest applies from the tenth exit in a row.
	Failed Outcome = "failed"
	// Unreachable means that the proxy does not get through to the target, although another one does. [Memory] starts a cooldown
	// of this proxy for this target of 30 seconds, doubling up to 10 minutes. It counts neither as a ban nor as a failure. Without
	// a target it means [Failed]. A store that does not know it answers [ErrInvalidResult].
	Unreachable Outcome = "unreachable"
)

// Report is the outcome of using a lease.
// Most callers need only Outcome, RetryAfter and Detected, which lets the store learn a pace from a
// refusal. [Do] sets them.
type Report struct {
	Outcome Outcome
	// Target is what the outcome is about. Defaults to the lease's target.
	Target string
	// RetryAfter is how long the target has asked to wait, for [RateLimited] and [Banned]. It sets the length of the cooldown,
	// between 1 second and the maximum, and does not lengthen later ones. Defaults to the store's own lengths.
	RetryAfter time.Duration
	// Detected marks a refusal that a client has inferred from responses. Such a client sees every response, and also reports each
	// success. [Memory] then learns the target's pace, and starts a short cooldown: see [PaceAuto]. There [Unreachable] counts as
	// [RateLimited], which suits a limit that the target enforces without a word. A store may ignore it. Defaults to false.
	//
	// With [Failed] on a rotating proxy it means that the proxy itself has failed, and not one exit.
	Detected bool
	// Took is the time from sending a request to the header of its response, for [OK]. With Request.Spread, [Memory] offers a proxy
	// last if it is much slower than the others for the target. A store may ignore it. Defaults to unknown.
	//
	// With [Unreachable] and without a Cause, any time above 0 stands for [CauseOverloaded].
	Took time.Duration
	// Confirmed marks a Detected refusal that the client has shown not to be chance. Such a client also holds back its own requests
	// during an outage. [Memory] weighs other refusals itself before they change the pace. A store may ignore it. Defaults to false.
	Confirmed bool
	// Quota is what the response says about the target's quota, for [OK]. [Memory] keeps the proxy within it, unless the target has
	// [PaceFixed]. With [RateLimited] it is the limit that has refused the request: if that is spent and has a Reset, it explains the
	// refusal, and the pace stays as it is. A store may ignore it. Defaults to none.
	Quota Quota
	// Part is as in [Request], and counts only together with Target. Without that, the report is about the part of the lease.
	Part string
	// Cause says how the target has refused. A store that passes reports on must keep it, and any other may ignore it. Defaults to unknown.
	Cause Cause
}

// Cause is what a client has found out about a refusal, beyond its [Outcome]. [Memory] ignores a value that it does not know, or that
// does not fit the outcome.
type Cause string

const (
	// CauseOverloaded means, with [Unreachable], that the target has answered, as with status 503. Its backoff never leads to a fallback proxy.
	CauseOverloaded Cause = "overloaded"
	// CauseSilent means, with [Unreachable], that the target has reset the connection or has not answered.
	CauseSilent Cause = "silent"
	// CauseUntestedWait means that Report.RetryAfter was named for one URL, and may not hold for others. [Memory] then ends one such backoff
	// of the target early, at growing intervals, and a success ends all of them.
	CauseUntestedWait Cause = "untested_wait"
)

// Quota is a limit that a target states: so many requests until a reset. The zero value is none.
type Quota struct {
	// Limit is the number of requests in one window, and Remaining the number of those that are left.
	Limit, Remaining int
	// Reset is the time until the quota is renewed, or 0 if the target does not state it.
	Reset time.Duration
	// Shared reports whether the quota falls across addresses, so that it belongs to a key or a client. It holds no proxy back.
	Shared bool
}

// The errors of a [Store], besides [*NoMatch] and those of the context.
var (
	// ErrUnknown means that there is no such lease: it was never granted, or has ended.
	ErrUnknown = errors.New("lease: unknown lease")
	// ErrProxyGone means that the proxy of the lease is gone, or another one has taken its name.
	ErrProxyGone = errors.New("lease: the proxy is gone or was replaced")
	// ErrTTL means that a TTL is negative or above the maximum. A store never shortens a TTL silently.
	ErrTTL = errors.New("lease: ttl is negative or above the maximum")
	// ErrInvalidResult means that an outcome is not one of [OK], [RateLimited], [Banned], [Failed] and [Unreachable].
	ErrInvalidResult = errors.New("lease: unknown outcome")
	// ErrRequestMismatch means that the request's ID belongs to another request, whose lease is still open.
	ErrRequestMismatch = errors.New("lease: request ID is in use for another request")
	// ErrSelectorConflict means that the request selects another value of an attribute than the rule of its target does.
	ErrSelectorConflict = errors.New("lease: the selector of the request contradicts the rule of its target")
	// ErrNotSupported means that the store cannot do what the request asks for.
	ErrNotSupported = errors.New("lease: not supported by this store")
	// ErrNotReady means that the store does not serve leases now, because another process does or its log has failed. The caller
	// tries again later, or elsewhere.
	ErrNotReady = errors.New("lease: the store does not serve leases now")
	// ErrStopped means that the store will never serve leases again, so the caller does not try it again. It is also an
	// [ErrNotReady], because another process may take over.
	ErrStopped = fmt.Errorf("%w: it has stopped", ErrNotReady)
)

// Pacer is a [Store] that also paces the requests within a lease, such as those of a connection that is kept alive.
//
// A target is paced while it has an interval or a rate, by its [Rule] or learned, unless the rule has CountLeases. A grant pays
// for one request to the lease's target.
type Pacer interface {
	// Admit waits until a target allows one more request through the proxy of an open lease, and counts that like a grant. It
	// reports whether the target is paced; if not, it returns immediately. The target defaults to that of the lease. Calls of Admit
	// and Acquire share one order: see Request.Client. It is safe for concurrent use, and a repetition costs another turn.
	// A call that directly follows one whose wait has passed should continue in its place.
	//
	// The error is a [*NoMatch] once wait has passed, or immediately, with InCooldown, if a ban or rate limit of the proxy outlasts
	// the wait, or with Excluded too if Rule.Selector excludes the proxy.
	// It is [ErrNotSupported] if a remote store is too old; the caller then does not pace. Others are those of Renew.
	// [ErrProxyGone] may also mean, whether the target is paced or not, that the session of the lease has moved to another proxy.
	Admit(ctx context.Context, id, target string, wait time.Duration) (paced bool, err error)
}

// Idler is a [Store] that tells idle leases from work. A lease is idle while its holder keeps it for a session or a connection that
// carries no request. It still takes a place on its proxy, but no pool grows or stays awake for it.
type Idler interface {
	// SetIdle marks leases, by ID, as idle or as working again. A new lease is working. To mark a lease as idle says that it has
	// worked until now, so a repetition announces a request that fell between two calls. Unknown IDs are ignored, and a log does not
	// keep the marks. It is safe for concurrent use.
	//
	// The error is [ErrNotSupported] if a remote store is too old. After any other, the caller may repeat the call.
	SetIdle(ctx context.Context, idle map[string]bool) error
}

// As returns the first store in s's chain of decorators that implements T, such as [Pacer] or [SignStore].
//
// A decorator is a [Store] with the method
//
//	Unwrap() lease.Store
//
// which returns the store that it wraps. Without that method, a wrapper hides pacing, block-page matchers, traffic counts and byte
// limits. Calls of an optional interface bypass a decorator that does not implement it, so one that changes lease IDs or targets
// must implement [Pacer] and [Idler] itself.
func As[T any](s Store) (T, bool) {
	return decorator.As[T](s)
}
