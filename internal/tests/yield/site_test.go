package yield

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	roundTrip = 200 * time.Millisecond // through a usual proxy; a new connection costs one more
	pageTime  = 300 * time.Millisecond // that the site needs for a usual page
	never     = 2 * time.Minute        // longer than any client waits
	pageSize  = 1600                   // more text than a block page has
	shop      = "www.shop.test"
	blockText = "Verify you are human"
)

var (
	errReset   = errors.New("connection reset")
	errBroken  = errors.New("the body has broken off")
	errRefused = syscall.ECONNREFUSED
)

// chance returns a number from 0 to 1 that depends only on its arguments, and so is the same in both modes.
func chance(purpose string, numbers ...int) float64 {
	var h uint64
	mix := func(n uint64) {
		h = (h + n + 0x9e3779b97f4a7c15) * 0xbf58476d1ce4e5b9
		h = (h ^ h>>31) * 0x94d049bb133111eb
		h ^= h >> 29
	}
	for i := range len(purpose) {
		mix(uint64(purpose[i]))
	}
	for _, n := range numbers {
		mix(uint64(n))
	}
	mix(0)
	return float64(h>>11) / (1 << 53)
}

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }

func jitter(d time.Duration, luck float64) time.Duration { return scale(d, 0.95+luck/10) }

func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// exit is a proxy, and the address that the site sees.
type exit struct {
	network int
	trip    time.Duration // defaults to roundTrip
	resets  float64       // share of new connections
	rejects float64       // share of new connections that the proxy turns down
	hangs   float64       // share of requests that get no answer
	breaks  float64       // share of bodies that break off
	silent  bool
	paid    bool          // it is a fallback proxy
	own     bool          // it is the host's own address, as with --direct-first, and comes last
	staleAt time.Duration // the connections that are open then fall silent, as when a VPN reconnects; 0 is never
	away    span          // it reaches no site, as a modem that reconnects
}

// answer is what a site does with a request.
type answer struct {
	status int // 0 resets the connection
	header fields
	think  time.Duration
	text   string // in place of the page
	size   int    // of a page; defaults to pageSize
	cut    bool   // its body breaks off
}

type fields map[string]string

func page(think time.Duration) *answer { return &answer{status: http.StatusOK, think: think} }

// refuse returns a quick answer, with headers as pairs of name and value.
func refuse(status int, header ...string) *answer {
	a := &answer{status: status, header: fields{}, think: 50 * time.Millisecond, text: http.StatusText(status)}
	for i := 0; i < len(header); i += 2 {
		a.header[header[i]] = header[i+1]
	}
	return a
}

func challenge(status int) *answer { return refuse(status, "Cf-Mitigated", "challenge") }

func (a answer) after(think time.Duration) *answer {
	a.think = think
	return &a
}

func (a answer) saying(text string) *answer {
	a.text = text
	return &a
}

func (a *answer) refusal() bool {
	return a.status >= 400 || a.text == blockText || isBlockPage(a.header["Location"])
}

func pageText(path string) string {
	path, _, _ = strings.Cut(path, "?")
	return "content of " + path + ";"
}

// request is a request as the site sees it.
type request struct {
	*site
	host, path string
	header     http.Header
	from       int           // the exit
	n, nth     int           // number of the page, and of the request for this URL
	at         time.Duration // since the first run began
	announced  fields        // headers for whatever answer it gets
	delay      time.Duration // of whatever answer it gets
	cause      cause         // of its answer, if that is a refusal
	limit      *limit        // that has refused it or announced a quota, or nil
}

// luck differs for each request.
func (r *request) luck(purpose string) float64 {
	return chance(purpose, r.seed, r.n, r.nth, len(r.path))
}

// fate is the same for each request for one page.
func (r *request) fate(purpose string) float64 { return chance(purpose, r.seed, r.n) }

// A behaviour answers a request, or returns nil for the usual page. It runs with the site locked, and keeps its state there.
type behaviour func(r *request) *answer

// firstOf returns the first answer of several behaviours.
func firstOf(all ...behaviour) behaviour {
	return func(r *request) *answer {
		for _, b := range all {
			if a := b(r); a != nil {
				return a
			}
		}
		return nil
	}
}

// site plays the sites and proxies of a crawl, for one mode.
type site struct {
	*crawl
	began          time.Time
	trace          io.Writer
	keepsDecisions bool
	statements     *statements // or nil, if they are not audited

	mu             sync.Mutex
	asked          map[string]int
	state          map[any]any
	firewall       map[int]firewallRule // by exit
	refusals, bans int
	paid           int                        // bytes of the answers through fallback proxies
	served         map[string][]time.Duration // when, by host
	posted         map[string]int             // by postHeader
	decisions      []decided
	truth          *truth
}

type firewallRule struct {
	until time.Duration
	drops bool // and does not reset
}

func newSite(c *crawl, trace io.Writer) *site {
	return &site{
		crawl: c, began: time.Now(), trace: trace, asked: map[string]int{}, state: map[any]any{}, firewall: map[int]firewallRule{},
		served: map[string][]time.Duration{}, posted: map[string]int{}, truth: newTruth(),
	}
}

// stateOf returns the state that a behaviour keeps under a key.
func stateOf[T any](s *site, key any) *T {
	if s.state[key] == nil {
		s.state[key] = new(T)
	}
	return s.state[key].(*T)
}

func (s *site) now() time.Duration { return time.Since(s.began) }

func (s *site) logf(format string, args ...any) {
	if s.trace != nil {
		fmt.Fprintf(s.trace, "%7.2f %s\n", s.now().Seconds(), fmt.Sprintf(format, args...))
	}
}

func (s *site) trip(from int) time.Duration { return cmp.Or(s.exits[from].trip, roundTrip) }

// unevenDelay draws from an exponential distribution, whose mean changes with the load of each half second.
func (s *site) unevenDelay(of string, from int) time.Duration {
	spell := -math.Log1p(-chance("load", s.seed, int(2*s.now().Seconds())))
	return scale(s.load, -spell*math.Log1p(-chance(of, s.seed, from, int(s.now()))))
}

// isCutOff reports whether an exit cannot reach the site now, whatever it has sent.
func (s *site) isCutOff(from int) bool {
	return s.closed.has(s.now()) || s.exits[from].away.has(s.now())
}

// passFirewall waits while the packets of an exit are dropped, and reports whether they are then accepted.
func (s *site) passFirewall(ctx context.Context, from int) bool {
	s.mu.Lock()
	rule := s.firewall[from]
	s.mu.Unlock()
	left := rule.until - s.now()
	return left <= 0 || rule.drops && sleep(ctx, left) == nil
}

// connect opens a tunnel through an exit.
func (s *site) connect(ctx context.Context, from int) error {
	at := int(s.now())
	if s.exits[from].silent {
		s.logf("p%d is silent", from)
		return cmp.Or(sleep(ctx, never), errReset)
	}
	if err := sleep(ctx, jitter(s.trip(from), chance("connect", s.seed, from, at))+s.unevenDelay("tunnel", from)); err != nil {
		return err
	}
	switch {
	case chance("reset", s.seed, from, at) < s.exits[from].resets:
		s.logf("p%d resets", from)
		return errReset
	case chance("reject", s.seed, from, at) < s.exits[from].rejects, s.isCutOff(from) || !s.passFirewall(ctx, from), s.refusesTunnel(from):
		s.logf("p%d cannot connect", from)
		return errRefused
	}
	return nil
}

func (s *site) refusesTunnel(from int) bool {
	if s.tunnels == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked[""]++
	r := &request{site: s, from: from, nth: s.asked[""], at: s.now()}
	refused := s.tunnels(r) != nil
	if refused {
		s.refusals++
		s.truth.note(r, &answer{})
	}
	return refused
}

// reply is an answer as the crawler sees it.
type reply struct {
	status int
	header fields
	text   string // the title
	size   int
	broken bool // its body breaks off
}

// isStale reports whether a connection that was opened at some time has died in silence.
func (s *site) isStale(from int, opened time.Duration) bool {
	at := s.exits[from].staleAt
	return opened < at && at <= s.now()
}

// get sends a request through a tunnel that was opened at some time.
func (s *site) get(ctx context.Context, from int, opened time.Duration, host, path string, header http.Header) (reply, error) {
	if s.isStale(from, opened) {
		s.logf("p%d %s%s is sent on a dead connection", from, host, path)
		return reply{}, cmp.Or(sleep(ctx, never), errReset)
	}
	if s.isCutOff(from) || !s.passFirewall(ctx, from) {
		s.logf("p%d %s%s reset", from, host, path)
		return reply{}, cmp.Or(ctx.Err(), errReset)
	}
	if err := sleep(ctx, s.unevenDelay("request", from)); err != nil && s.load > 0 {
		return reply{}, err
	}
	r := &request{site: s, host: host, path: path, header: header, from: from, n: pageNumber(path), at: s.now()}
	a := s.decide(r)
	took := jitter(a.think+s.trip(from), r.luck("jitter")) + r.delay + s.unevenDelay("response", from)
	if s.trace != nil {
		s.logf("p%d %s%s %d in %.2f %s", from, host, path, a.status, took.Seconds(), remarks(a, r))
	}
	if a.status == 0 {
		return reply{}, errReset
	}
	if r.luck("hang") < s.exits[from].hangs {
		s.logf("p%d %s%s hangs", from, host, path)
		return reply{}, cmp.Or(sleep(ctx, never), errReset)
	}
	got := reply{status: a.status, header: a.header, text: a.text, broken: a.cut || r.luck("break") < s.exits[from].breaks}
	if a.text == "" {
		got.text, got.size = pageText(path), cmp.Or(a.size, pageSize)
	}
	if r.announced != nil {
		maps.Copy(r.announced, a.header)
		got.header = r.announced
	}
	return got, sleep(ctx, took)
}

func (s *site) decide(r *request) *answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	url := r.host + r.path
	r.nth = s.asked[url]
	s.asked[url]++
	a := cmp.Or(s.answers(r), page(cmp.Or(s.think, pageTime)))
	s.truth.note(r, a)
	if a.refusal() && !isBlockPage(r.path) { // the redirect to it was counted
		s.refusals++
	}
	if a.status == http.StatusOK && !a.refusal() {
		s.served[r.host] = append(s.served[r.host], r.at)
	}
	if s.exits[r.from].paid {
		s.paid += cmp.Or(len(a.text), a.size, pageSize)
	}
	if id := r.header.Get(postHeader); id != "" {
		s.posted[id]++
	}
	return a
}

// pageNumber returns the 7 of "/page/7?step=2".
func pageNumber(path string) int {
	path, _, _ = strings.Cut(path, "?")
	n, _ := strconv.Atoi(strings.TrimSuffix(path[strings.LastIndexByte(path, '/')+1:], ".jpg"))
	return n
}

func remarks(a *answer, r *request) (text string) {
	if a.status == http.StatusOK {
		text = a.text
	}
	for _, f := range []fields{a.header, r.announced} {
		if len(f) > 0 {
			text += strings.TrimPrefix(fmt.Sprint(f), "map")
		}
	}
	return text
}

// span is a time of a crawl, in seconds.
type span struct{ from, to int }

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

func (s span) has(at time.Duration) bool { return seconds(s.from) <= at && at < seconds(s.to) }
