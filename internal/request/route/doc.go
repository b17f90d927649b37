// Package route is the one path that a request takes through the fleet, whether it is a tunnel or an HTTP request, and whether it
// comes from package gateway, from leasehttp or from a client of the API:
//
//	wait → lease → send → classify → compare → report → retry or release
//
// [Route.run] is that loop, and every attempt ends in [Route.finish]. The pure function next decides whether the loop goes on. Package
// upstream sends and owns the connections, package classify says what one attempt has shown, and package history compares that with
// other requests.
//
// # Who sends
//
//	roundTrip     sends an HTTP request from this process, one transfer for each attempt
//	Tunnel        opens a tunnel, and relays its bytes
//	Delegate      leaves the sending to a client of the API
//
// # The parts of a route
//
// Each part owns some state of one request, and has no pointer to the route.
//
//	attempts      the attempts so far, and how many retries are left
//	waitBudget    the time that the request may still wait
//	exclusions    the proxies that the next attempt must not or should not use
//	turnWaiter    waits while the site would refuse: during an outage, for a quota or for a Retry-After
//	leaser        gives each attempt a lease: its own, or the one that a gateway's Session shares
//	acquirer      gets new leases from the store, by one search for each
//	hedge         sends a slow request through a second proxy, or a silent one on a new connection, and takes the first page
//	judge         finds the attempts whose proxy is at fault, with the help of canary requests
//	reporter      tells the store
//	affinity      keeps a sticky session at its address, or moves it from a dead one
//	record        counts the request
//	conclusion    reports the success at the end of the body, and takes later news about the page
//
// # What routes share
//
//	fallbacks     when to ask for a fallback proxy
//	exits         how the exits of rotating proxies behave
//	signedLinks   which sites may bind their links to one address
//	assetTable    which requests are for assets
//	sessionTable  the sticky sessions of a gateway
//	sender        opens transfers, with the classifier and the observer of their results
//
// # Sticky sessions
//
// The store decides which proxy a session has, and whether a request waits for that one or moves. A route never chooses a proxy: it
// can only exclude one, and report. If it excludes the proxy of the session while that is usable, the store grants a detour, and moves
// the session only when that lease reports a success.
//
// # Panics
//
// The store and the transport may be a user's. Where a goroutine of this module calls them, a guard turns a panic into an error. On
// the goroutine of a user, a panic of Acquire, the classifier or the transport goes on, and roundTrip.abandon releases what is held.
//
// # Locks
//
// A goroutine takes locks from left to right:
//
//	Session.turn → Session.mu → the lock of the room.Room, the room.Watch or a keeper.Lease
//	sessionTable.mu → the lock of the room.Watch
//	streamedBody.mu → Session.mu, or the locks of package upstream
//	streamedBody.mu → the lock of the meter → that of a connection, or of a store in this process
//	the lock of the history → that of a store in this process
//
// The room copies its holders before it calls them. Otherwise the store is called with no lock held but Session.turn and
// streamedBody.mu.
package route
