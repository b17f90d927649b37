package blame

import (
	"slices"
	"time"
)

// The bounds of what a caller may cause while it is unknown whether the site refuses the addresses or the caller.
const (
	// A caller counts as refused after so many refusals without a success, at so many addresses.
	refusedAfter, refusedAt = 4, 3
	// maxCharged is how many addresses are reported for such a series.
	maxCharged = 2
	// trustTime is how long a series of a caller whose refusals have passed before is taken for a matter of the addresses, and
	// trustedRetryAfter the longest Retry-After that it may put on all of them.
	trustTime, trustedRetryAfter = 2 * time.Minute, time.Minute
	// A caller that is held back sends one request at a time, with a pause between these.
	minHold, maxHold = time.Second, 8 * time.Second
	// So many different URLs that fail in a row show that the URL is not the cause. The second number is for a caller that has met
	// single pages that fail.
	urlSeries, longURLSeries = 4, 8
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
	served      bool
	recovered   bool   // it was refused, and served afterwards
	private     bool   // single URLs have failed between its successes
	sent, noted uint64 // the latest ticks at which a success of it has begun, and has ended
	urls        []digest
	series
}

// series is the refusals of a caller since its last success.
type series struct {
	since    uint64 // tick of the first, or 0
	began    time.Time
	refusals int
	proxies  []string
	charged  []string // proxies that were reported without proof
	clear    bool     // the URL was not the cause of all
	shared   bool     // another caller began to be refused at the same time
	final    bool     // further attempts of a request are in vain

	next, retryAfter time.Time // of a caller that is held back: its next request, and the time that the site has named
}

func (s *series) refused() bool { return s.refusals >= refusedAfter && len(s.proxies) >= refusedAt }

// charge reports whether a proxy is among the few that are reported without proof, and adds it if there is room.
func (s *series) charge(proxy string, limit int) bool {
	if !slices.Contains(s.charged, proxy) && len(s.charged) < limit {
		s.charged = append(s.charged, proxy)
	}
	return slices.Contains(s.charged, proxy)
}

func (s *series) pause(now time.Time) time.Duration {
	return min(max(now.Sub(s.began)/2, minHold), maxHold)
}

// manyURLs reports whether so many URLs have failed in a row that they are not the cause.
func (c *callerState) manyURLs() bool {
	return len(c.urls) >= longURLSeries || len(c.urls) >= urlSeries && !c.private
}

// refuse adds an attempt to the series. Its URL counts only if no success came in between: with many requests under way, failures
// that are answered fast follow each other by chance.
func (c *callerState) refuse(a Attempt, url digest, tick uint64, now time.Time) {
	if c.since == 0 {
		c.since, c.began = tick, now
	}
	if c.refusals++; len(c.proxies) < refusedAt && (a.Rotating || !slices.Contains(c.proxies, a.Proxy)) {
		c.proxies = append(c.proxies, a.Proxy)
	}
	if a.Sent > c.noted || a.Late && a.Sent > c.sent {
		c.urls = withLast(c.urls, url, longURLSeries)
	}
}

// serve notes a success. One that was under way when a series began does not end it: the key may have been spent since.
func (c *callerState) serve(a Attempt, url digest, tick uint64, othersServed bool) {
	if len(c.urls) > 0 && !c.clear && !slices.Contains(c.urls, url) {
		c.private = true
	}
	if a.Sent > c.since || !c.served {
		if c.clear && c.served {
			c.recovered = !c.refused() || !othersServed
		}
		c.series = series{}
	}
	c.served, c.urls, c.sent, c.noted = true, nil, max(c.sent, a.Sent), tick
}

const (
	// A caller is alone at a target after so many successes in a row, or so long after the last one of another caller.
	aloneAfter, aloneTime = 8, time.Minute
	// sameTime is the time within which the refusals of two callers are taken to have one cause.
	sameTime = 5 * time.Second
	// An account counts as one that changes its details when its new callers outnumber its known ones by so many.
	changingAfter = 8
)

// audience is what a target has done to its callers together.
type audience struct {
	sent uint64 // the latest tick at which a success has begun

	last              digest // the caller of the last success
	run               int    // its successes in a row
	lastAt, earlierAt time.Time

	troubled   digest // the last caller that was served, and then got a marked refusal
	troubledAt time.Time
}

func (u *audience) serve(caller digest, sent uint64, now time.Time) {
	if u.last != caller {
		u.last, u.run, u.earlierAt = caller, 0, u.lastAt
	}
	u.run, u.lastAt, u.sent = u.run+1, now, max(u.sent, sent)
}

// alone reports whether no other caller would notice a slower pace.
func (u *audience) alone(caller digest, now time.Time) bool {
	if u.last != caller {
		return now.Sub(u.lastAt) > aloneTime
	}
	return u.run >= aloneAfter || now.Sub(u.earlierAt) > aloneTime
}

// trouble notes the beginning of marked refusals for a caller, and reports whether another has just had the same.
func (u *audience) trouble(caller digest, now time.Time) bool {
	shared := u.troubled != caller && now.Sub(u.troubledAt) < sameTime
	u.troubled, u.troubledAt = caller, now
	return shared
}
