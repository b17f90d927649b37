package blame

import (
	"slices"
	"time"
)

// The bounds of what a caller may cause while it is unknown whether the site refuses the addresses or the caller.
const (
	// A caller counts as refused after so many refusals without a success, at so many addresses. Fewer addresses do after some time.
	refusedAfter, refusedAt, refusedTime = 4, 3, 10 * time.Second
	// maxCharged is how many addresses are reported for such a series.
	maxCharged = 2
	// trustTime is how long a series of a caller whose refusals have passed before is taken for a matter of the addresses, and
	// trustedRetryAfter the longest Retry-After that it may put on all of them.
	trustTime, trustedRetryAfter = 2 * time.Minute, time.Minute
	// A caller that is held back sends one request at a time, with a pause between these.
	minHold, maxHold = time.Second, 8 * time.Second
)

// Caller is what a site can tell clients apart by. Its texts are kept only as digests.
type Caller struct {
	// Account is what a client keeps for all its requests: its name and its keys.
	Account string
	// Details is what some clients change with each request: cookies and User-Agent.
	Details string
	// Credentials reports whether the request has a key or a cookie, which may expire.
	Credentials bool
	// Session reports whether the request stays with its proxy, so that it cannot be compared.
	Session bool
}

// callerState is what a target has done to one caller.
type callerState struct {
	served    bool
	recovered bool // it was refused, and served afterwards
	series
}

// series is the refusals of a caller since its last success.
type series struct {
	since    uint64 // tick of the first, or 0
	began    time.Time
	refusals int
	proxies  []string
	charged  []string // proxies that were reported without proof
	urls     []digest // the last two
	clear    bool     // the URL was not the cause of all
	shared   bool     // another caller began to be refused at the same time
	excused  bool     // it went on while other callers were served
	final    bool     // further attempts of a request are in vain

	next, retryAfter time.Time // of a caller that is held back: its next request, and the time that the site has named
}

// charge reports whether a proxy is among the few that are reported without proof, and adds it if there is room.
func (s *series) charge(proxy string, limit int) bool {
	if !slices.Contains(s.charged, proxy) && len(s.charged) < limit {
		s.charged = append(s.charged, proxy)
	}
	return limit > 0 && slices.Contains(s.charged, proxy)
}

func (s *series) pause(now time.Time) time.Duration {
	return min(max(now.Sub(s.began)/2, minHold), maxHold)
}

func (c *callerState) refuse(a Attempt, url digest, tick uint64, now time.Time) {
	if c.since == 0 {
		c.since, c.began = tick, now
	}
	if c.refusals++; len(c.proxies) < refusedAt && (a.Rotating || !slices.Contains(c.proxies, a.Proxy)) {
		c.proxies = append(c.proxies, a.Proxy)
	}
	c.urls = withLast(c.urls, url, 2)
}

// serve notes a success. One that was under way when a series began does not end it: the key may have been spent since.
func (c *callerState) serve(a Attempt) {
	if a.Sent > c.since || !c.served {
		if c.clear && c.served {
			c.recovered = !c.excused
		}
		c.series = series{}
	}
	c.served = true
}
