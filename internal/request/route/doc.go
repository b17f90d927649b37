// Package route is the one path that a request takes through the fleet, whether it is a tunnel or an HTTP request, and whether it
// comes from package gateway or leasehttp:
//
//	lease → dial, or reuse → attempt → blame → report, count → release
//
// route.go has that loop, and next.go decides whether it goes round again.
//
//	wait      hold.go during a series of refusals, retry.go for a pause or the Retry-After of a URL, pace.go within a lease,
//	          and spacing.go just before a request is sent
//	lease     acquire.go, with the help of session.go and package room
//	attempt   tunnel.go, or roundtrip.go and exchange.go over a link.go of pool.go; late.go lets a slow exchange go on beside
//	          the next one
//	evidence  classify.go names it, and suspect.go looks for block pages without a sign
//	report    judge.go has package history compare it, for the caller of caller.go; canary.go sends a request to compare with
//	next      next.go, a pure function of the facts that retry.go gathers
//	count     count.go and observe.go, into package meter
//
// reuse.go decides which requests share a link, keepalive.go whether one is safe for a POST, and stale.go what is resent. slot.go keeps
// a proxy's limit of connections. custom.go sends by a transport of the caller, and review.go takes its reports of block pages.
//
// repeat.go decides what may be sent twice. delegate.go runs the same steps for a client of the API that sends its requests itself.
//
// idle.go tells package room which sessions and tunnels carry no request. closure.go ends the use of proxies at a byte limit.
//
// resort.go asks for a fallback proxy when the ordinary ones have refused a request, and drops.go when a host has not answered them.
// For bought proxies, exit.go deals with the dead exits of a rotating proxy, vendor.go with a vendor's own errors, and quote.go keeps
// the login out of answers.
//
// # Sessions
//
// Each decision about a session has one owner:
//
//	which proxy it has, and whether a request waits for that one or moves   the store (lease/session.go)
//	for how long a request is willing to wait for it (Request.Stay)         acquire.go
//	whether a request is repeated, and whether through another proxy        next.go
//	what the end of a request or tunnel says about the proxy                settle.go
//	when the lease that the connections of a gateway share is given up      session.go
//
// A route never chooses a proxy. It can only exclude one, and report. If it excludes the proxy of the session while that is
// usable, the store grants a detour, and moves the session only when that lease reports a success. The exit of a rotating
// proxy is excluded in the same way, by the ID of its lease.
//
// In leasehttp each request has its own lease. In a gateway a [Session] shares one, and has these states:
//
//	state      event                                            next state
//	unleased   a route takes the turn, and the store grants     leased
//	leased     a route finds the lease lost or draining         unleased
//	           another gateway has moved the session            unleased; the tunnels end with their next request
//	           a fault is reported, by a route or the client    unleased; a ban or rate limit closes the tunnels
//	           the site refuses a request                       unleased, unless it has tunnels
//	           a cooldown outlasts a request's wait for a turn  unleased
//	           three requests in a row get no answer            unleased, unless it has tunnels
//	           it is idle, and another request needs room       unleased; the tunnels are closed
//	           a route excludes the proxy, and gets a detour    comparing
//	comparing  the site answers through the detour              leased, on that proxy
//	           the routes of the detour end without an answer   leased, as before
//	any        a minute passes without a route                  forgotten here, but not by the store
//	           the table is full, and it is the longest idle    the same
//
// To give up a lease is not to move: the store grants the same proxy again if it can. Routes keep the lease that they have.
//
// # Locks
//
// A goroutine takes locks from left to right:
//
//	Session.turn → Session.mu → the lock of the room.Room, the room.Watch or a keeper.Lease
//	sessionTable.mu → the lock of the room.Watch
//	streamedBody.mu → pool.mu → the lock of keepAlives → link.mu
//	streamedBody.mu → the lock of the meter → link.mu, or the lock of a store in this process
//
// The end of a body reports its attempt, so streamedBody.mu also precedes Session.mu. All other locks are leaves, also that of the
// [blame.History]. The room copies its holders before it calls them. The meter may take the store's lock when it asks for the
// allowance of a proxy. Otherwise the store is called with no lock held but Session.turn and streamedBody.mu.
package route
