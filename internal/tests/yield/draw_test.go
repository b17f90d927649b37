package yield

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/lease"
)

// A drawn crawl is sized so that the site serves about drawnPages, and the crawler asks for at most fastest pages a second.
const drawnPages, fastest = 1800, 30.0

// drawing is a crawl that is being drawn.
type drawing struct {
	crawl
	*rand.Rand
	about string
	parts []behaviour
	speed float64 // pages a second without a limit
	pages int     // that the site allows within the length of the crawl

	limited    bool // the crawler is too fast for the site
	unenforced bool // the site states a quota that it does not enforce
}

// draw returns the crawl of a seed. The first behaviour with an answer counts, so the order is that of a real site: its edge,
// its limiter, its application.
func draw(seed int) *drawing {
	d := &drawing{crawl: crawl{seed: seed, url: shopPage}, parts: []behaviour{blockPages, images}}
	d.dice("kind")
	limited, excess := d.sometimes(2.0/3), d.between(1.2, 5)
	if !limited {
		excess = 1
	}
	d.drawSize(excess)
	d.feature("sessions", 0.2, d.drawSessions)
	d.feature("small fleet", 0.15, func() { d.proxies = 1 + d.IntN(3) })
	d.drawNetworks()
	d.feature("blocked proxies", 0.15, d.drawBlockedProxies)
	d.feature("poor proxies", 0.15, d.drawPoorProxies)
	d.feature("proxy faults", 0.25, d.drawProxyFaults)
	d.feature("outage", 0.2, d.drawOutage)
	d.feature("cookie", 0.15, func() { d.header = oneCookie; d.say("cookie") })
	d.feature("queries", 0.25, func() { d.queries = true; d.say("queries") })
	d.feature("posts", 0.1, func() { d.posts = true; d.say("posts") })
	d.feature("tokens", 0.1, d.drawTokens)
	d.feature("processes", 0.35, d.drawProcesses)
	d.feature("bans", 0.1, d.drawBans)
	switch {
	case limited:
		d.feature("limit", 1, func() { d.drawLimit(d.speed / excess) })
	case chance("has long quota", seed) < 0.2:
		d.feature("long quota", 1, d.drawLongQuota)
	default:
		d.feature("idle quota", 0.1, d.drawIdleQuota)
	}
	d.feature("noise", 0.35, d.drawNoise)
	if d.login {
		d.parts = append(d.parts, accounts)
	}
	d.feature("bad URLs", 0.35, d.drawBadURLs)
	d.feature("redirects", 0.12, d.drawRedirects)
	d.feature("slow pages", 0.2, d.drawSlowPages)
	d.feature("folders", 0.3, d.drawFolders)
	d.feature("images", 0.2, d.drawImages)
	d.feature("polled URL", 0.05, d.drawPolledURL)
	d.answers = firstOf(d.parts...)
	return d
}

// dice gives each feature numbers of its own, so that a change to one leaves the others of a seed as they are.
func (d *drawing) dice(feature string) {
	d.Rand = rand.New(rand.NewPCG(math.Float64bits(chance(feature, d.seed)), 0))
}

func (d *drawing) feature(name string, share float64, add func()) {
	if d.dice(name); d.sometimes(share) {
		add()
	}
}

func (d *drawing) sometimes(share float64) bool { return d.Float64() < share }

// between is as likely to return a number as its double.
func (d *drawing) between(low, high float64) float64 { return low * math.Pow(high/low, d.Float64()) }

func (d *drawing) say(format string, args ...any) { d.about += " " + fmt.Sprintf(format, args...) }

func among[T any](d *drawing, all ...T) T { return all[d.IntN(len(all))] }

func anyOf[T any](d *drawing, all map[string]T) (name string, value T) {
	name = among(d, slices.Sorted(maps.Keys(all))...)
	return name, all[name]
}

// drawSize takes the factor by which the crawler exceeds the limit.
func (d *drawing) drawSize(excess float64) {
	d.workers, d.proxies = int(d.between(1, 65)), int(d.between(2, 201))
	if excess > 1 {
		d.proxies = min(d.proxies, 12*d.workers) // or no address would reach its limit
	}
	d.think = max(pageTime, scale(time.Second, float64(d.workers)/fastest)-roundTrip)
	d.speed = float64(d.workers) / (d.think + roundTrip).Seconds()
	d.length = min(int(drawnPages*excess/d.speed), 300)
	switch luck := chance("hour", d.seed); {
	case luck < 0.05:
		d.stretch(3600, excess)
	case luck < 0.25:
		d.stretch(1800, excess)
	}
	d.pages = int(d.speed / excess * float64(d.length))
	if d.say("w%d", d.workers); d.think > pageTime {
		d.say("page=%.1fs", (d.think + roundTrip).Seconds())
	}
	if d.sometimes(0.12) {
		// Round-robin would otherwise finish first by giving pages up.
		d.job, d.persists, d.length = 50, true, 300
		d.pages = d.job
		d.say("job")
	} else {
		d.say("%ds", d.length)
	}
	if d.sometimes(0.1) {
		d.timeout = 10
		d.say("timeout=10s")
	}
}

// stretch makes the crawl last for some seconds. It also makes it small, so that it has only twice the usual pages.
func (d *drawing) stretch(length int, excess float64) {
	d.length = length
	d.workers = 3 + d.workers%4
	d.proxies = 2 + d.proxies%7
	d.speed = 2 * drawnPages * excess / float64(d.length)
	d.think = scale(time.Second, float64(d.workers)/d.speed) - roundTrip
}

func (d *drawing) drawTokens() {
	tokens := 2 + d.IntN(4)
	d.addHeader(func(h http.Header, worker, _ int) { h.Set("Authorization", fmt.Sprint("Bearer t", worker%tokens)) })
	d.say("tokens=%d", min(tokens, d.workers))
}

func (d *drawing) drawProcesses() {
	d.processes = min(int(d.between(2, 17)), d.workers)
	d.say("processes=%d", d.processes)
}

// drawBans bans up to half of the addresses for good, one by one.
func (d *drawing) drawBans() {
	share := d.between(0.1, 0.5)
	name, a := anyOf(d, map[string]*answer{"403": refuse(403), "429": refuse(429), "challenge": challenge(403)})
	all := burning(int(d.expected()/share), a)
	// A list takes longer than expected. If the bans went on, no address would be left for the slower side.
	d.parts = append(d.parts, func(r *request) *answer {
		if chance("ban", r.seed, r.from) >= share {
			return nil
		}
		return all(r)
	})
	d.say("banned=%.0f%%:%s", 100*share, name)
}

// expected returns the seconds that the crawl takes without any trouble.
func (d *drawing) expected() float64 {
	if d.job > 0 {
		return max(float64(d.job)/d.speed, 4)
	}
	return float64(d.length)
}

func (d *drawing) drawSessions() {
	if d.sessions, d.login = true, d.sometimes(0.5); d.sometimes(0.4) {
		d.proxies = 100
	}
	if d.say("sessions"); d.login {
		d.say("login")
	}
}

// drawNetworks puts the proxies into one network, each into its own, or half of them into networks of four.
func (d *drawing) drawNetworks() {
	d.dice("networks")
	name, network := anyOf(d, map[string]func(int) int{
		"": func(i int) int { return i }, "/one-net": func(int) int { return 0 },
		"/nets-of-4": func(i int) int {
			if i < d.proxies/2 {
				return i / 4
			}
			return i
		},
	})
	d.exits = inNetworks(d.proxies, network)
	d.say("p%d%s", d.proxies, name)
}

// someProxies returns at most half of the proxies, and at least one unless that is the only one.
func (d *drawing) someProxies() []int {
	return d.Perm(d.proxies)[:max(int(d.between(0.1, 0.55)*float64(d.proxies)), min(d.proxies-1, 1))]
}

func (d *drawing) drawBlockedProxies() {
	blocked := d.someProxies()
	name, a := anyOf(d, map[string]*answer{
		"403": refuse(403), "451": refuse(451), "challenge": challenge(403), "200": blockPage(), "302": redirect("/geo"),
	})
	d.parts = append(d.parts, ofBan.when(func(r *request) bool { return slices.Contains(blocked, r.from) }, a))
	d.say("blocked=%dx%s", len(blocked), name)
}

func (d *drawing) drawPoorProxies() {
	poor, kind := d.someProxies(), among(d, "slow", "slow", "flaky", "silent")
	for _, i := range poor {
		switch kind {
		case "slow":
			d.exits[i].trip = scale(time.Second, d.between(1, 3))
		case "flaky":
			d.exits[i].resets = 0.3
		default:
			d.exits[i].silent = true
		}
	}
	d.say("%s-proxies=%d", kind, len(poor))
}

// drawProxyFaults gives a fault to some proxies always, or to all of them now and then.
func (d *drawing) drawProxyFaults() {
	faulty, share, extent := d.someProxies(), 1.0, "always"
	if d.sometimes(0.5) || len(faulty) == 0 {
		faulty, share = d.Perm(d.proxies), d.between(0.01, 0.1)
		extent = fmt.Sprintf("%.0f%%", 100*share)
	}
	from := seconds(d.spell().from)
	name, apply := anyOf(d, map[string]func(*exit){
		"resetting": func(x *exit) { x.resets = share },
		"rejecting": func(x *exit) { x.rejects = share },
		"hanging":   func(x *exit) { x.hangs = share },
		"breaking":  func(x *exit) { x.breaks = share },
		"stale":     func(x *exit) { x.staleAt = from },
	})
	if name == "stale" {
		extent = fmt.Sprintf("@%.0f", from.Seconds())
	}
	for _, i := range faulty {
		apply(&d.exits[i])
	}
	d.say("%s-proxies=%d:%s", name, len(faulty), extent)
}

// spell returns a time that begins in the first third of the crawl, and lasts for at most a third.
func (d *drawing) spell() span {
	from := 1 + int(d.between(0.1, 0.33)*d.expected())
	return span{from, from + 1 + int(min(d.between(0.03, 0.33)*d.expected(), 60))}
}

func (d *drawing) drawOutage() {
	s := d.spell()
	name, a := anyOf(d, map[string]*answer{
		"503": refuse(503), "503+ra600": refuse(503, "Retry-After", "600"), "502": refuse(502), "429": refuse(429), "403": refuse(403),
		"refused": nil,
	})
	if a == nil {
		d.closed = s
	} else {
		d.parts = append(d.parts, during(s, a))
	}
	d.say("outage=%s@%d-%d", name, s.from, s.to)
}

func (d *drawing) drawNoise() {
	share, statuses := d.between(0.01, 0.2), among(d, []int{429}, []int{403}, []int{503}, []int{502}, []int{429, 403, 503, 502})
	d.parts = append(d.parts, atRandom(share, statuses...))
	d.say("noise=%.0f%%%v", 100*share, statuses)
}

func (d *drawing) drawBadURLs() {
	share, run := d.between(0.01, 0.12), among(d, 1, 1, 10, 30)
	name, a := anyOf(d, map[string]*answer{
		"403": refuse(403), "404": refuse(404), "429": refuse(429), "500": refuse(500), "503": refuse(503), "challenge": challenge(403),
		"429+ra600": refuse(429, "Retry-After", "600"), "503+ra120": refuse(503, "Retry-After", "120"), "hang": page(never),
	})
	d.hopeless = somePages(share, run)
	d.parts = append(d.parts, onPages(d.hopeless, a))
	d.say("bad-urls=%.0f%%:%s%s", 100*share, name, inRuns(run))
}

func inRuns(run int) string {
	if run == 1 {
		return ""
	}
	return fmt.Sprint("/runs-of-", run)
}

func (d *drawing) drawRedirects() {
	if d.sometimes(0.4) && d.header == nil && !d.login {
		d.parts, d.cookies = append(d.parts, cart), true
		d.say("cart")
		return
	}
	share := d.between(0.03, 0.5)
	d.parts = append(d.parts, signedLinks(share))
	d.say("signed=%.0f%%", 100*share)
}

func (d *drawing) drawSlowPages() {
	slow := page(scale(time.Second, d.between(3, 8)))
	switch among(d, "pages", "pages", "spell", "log-normal") {
	case "pages":
		share, run := d.between(0.02, 0.1), among(d, 1, 30)
		// The offset keeps them apart from the bad URLs.
		d.parts = append(d.parts, onPages(func(seed, n int) bool { return somePages(share, run)(-seed-1, n+100) }, slow))
		d.say("slow=%.0f%%:%.0fs%s", 100*share, slow.think.Seconds(), inRuns(run))
	case "spell":
		s := d.spell()
		d.parts = append(d.parts, during(s, slow))
		d.say("slow=%.0fs@%d-%d", slow.think.Seconds(), s.from, s.to)
	default:
		d.parts = append(d.parts, logNormal)
		d.say("log-normal")
	}
}

func (d *drawing) drawFolders() {
	run := among(d, 1, 12, 60)
	d.url = inFolders(d.url, run)
	d.say("folders%s", inRuns(run))
}

func (d *drawing) drawImages() {
	share, host := d.between(0.1, 0.6), among(d, "static.shop.test", "cdn.test")
	d.url = withImages(d.url, share, host)
	d.say("images=%.0f%%@%s", 100*share, host)
}

// drawPolledURL makes some or all of the requests ask for the first page.
func (d *drawing) drawPolledURL() {
	share, url, hopeless := among(d, 0.3, 1), d.url, d.hopeless
	polled := func(n int) int {
		if chance("polled", n) < share {
			return 0
		}
		return n
	}
	d.url = func(n int) (string, string) { return url(polled(n)) }
	if hopeless != nil {
		d.hopeless = func(seed, n int) bool { return hopeless(seed, polled(n)) }
	}
	d.say("polled=%.0f%%", 100*share)
}

// drawLimit adds a limit that allows about so many pages a second over all keys.
func (d *drawing) drawLimit(rate float64) {
	l := limit{kind: among(d, mocknet.Bucket, mocknet.Bucket, mocknet.Window, mocknet.Window, mocknet.Aligned, mocknet.Sliding,
		mocknet.Estimated, mocknet.AtOnce)}
	d.limited = true
	d.say("LIMIT %s", l.kind)
	d.drawAmount(&l, rate*d.drawPart(&l)/float64(d.drawKey(&l)))
	d.drawRefusal(&l)
	if l.kind != mocknet.AtOnce && d.sometimes(0.35) {
		d.drawDialect(&l)
	}
	b, second := l.behaviour(), 1+int(d.between(0.2, 0.5)*d.expected())
	switch luck := d.Float64(); {
	case luck < 0.1:
		b = changing(b, second, firstOf())
		d.say("lifted@%d", second)
	case luck < 0.2:
		b = changing(l.with(func(l *limit) { l.n *= 2 }).behaviour(), second, b)
		d.say("halved-to-that@%d", second)
	}
	d.parts = append(d.parts, b)
}

// drawPart may confine a limit to a path or a subdomain. It returns the share of the pages that are limited.
func (d *drawing) drawPart(l *limit) float64 {
	switch luck, share := d.Float64(), d.between(0.1, 0.5); {
	case luck < 0.1:
		l.only, d.url = isSearch, mixedURLs(share, shop, "/search/")
		d.say("on-path=%.0f%%", 100*share)
		d.mayRestart()
		return share
	case luck < 0.2:
		l.only, d.url = isShop, mixedURLs(1-share, "img.shop.test", "/img/")
		d.say("on-subdomain=%.0f%%", 100*share)
		return share
	}
	return 1
}

// mayRestart puts an earlier run before half of the crawls that are no jobs.
func (d *drawing) mayRestart() {
	if d.job == 0 && chance("restart", d.seed) < 0.5 {
		d.restart = span{d.length / 2, d.length/2 + 5}
		d.say("restart")
	}
}

// drawKey draws what a limit counts, and returns how many of those round-robin uses.
func (d *drawing) drawKey(l *limit) int {
	used := d.exits
	if d.sessions {
		used = used[:min(d.workers, d.proxies)]
	}
	name := among(d, "address", "address", "address", "address", "network", "all", "key", "worker's-key")
	d.say("by-%s", name)
	switch name {
	case "address":
		return len(used)
	case "network":
		l.key = byNetwork
		return len(slices.CompactFunc(slices.Clone(used), func(a, b exit) bool { return a.network == b.network }))
	case "all":
		l.key = together
		return 1
	case "key":
		l.key = byKey
		d.addHeader(oneKey)
		return 1
	}
	l.key = byKey
	d.addHeader(ownKey)
	return d.workers
}

func (d *drawing) addHeader(add func(h http.Header, worker, run int)) {
	before := d.header
	d.header = func(h http.Header, worker, run int) {
		if add(h, worker, run); before != nil {
			before(h, worker, run)
		}
	}
}

// drawAmount takes the pages a second for one key. A crawl has at least four periods, so that its end decides little.
func (d *drawing) drawAmount(l *limit, rate float64) {
	if l.kind == mocknet.AtOnce {
		l.n, l.period = max(int(rate*d.think.Seconds()), 1), d.think
		d.say("%d", l.n)
		return
	}
	longest := min(float64(d.length)/4, 60)
	period := d.between(1, longest)
	if d.job > 0 {
		period = d.between(1, 10)
	}
	period = math.Ceil(min(max(period, 3/rate), longest))
	l.n, l.period = max(int(math.Round(rate*period)), 2), seconds(int(period))
	d.say("%d/%.0fs", l.n, period)
}

func (d *drawing) drawRefusal(l *limit) {
	name := among(d, "429", "429", "429+ra", "429+ra", "503", "403", "challenge", "sign-text", "sign-redirect")
	l.refusal, l.retryAfter = refuse(http.StatusTooManyRequests), strings.HasSuffix(name, "+ra")
	blocks := 0.25
	switch name {
	case "503":
		l.refusal = refuse(http.StatusServiceUnavailable)
	case "403":
		l.refusal, blocks = refuse(http.StatusForbidden), 0.7
	case "challenge":
		l.refusal, blocks = challenge(http.StatusForbidden), 0.7
	case "sign-text":
		l.refusal, blocks, d.signs = blockPage(), 0.7, lease.Signs{Text: blockText}
	case "sign-redirect":
		l.refusal, blocks, d.signs = redirect("/captcha"), 0.7, lease.Signs{Redirect: "/captcha"}
	}
	d.say("%s", name)
	switch {
	case l.kind == mocknet.AtOnce:
	case d.sometimes(blocks):
		*l = l.blocking(among(d, 1, 1, 5), int(d.between(5, min(float64(d.length)/4, 60))), refusing)
		d.say("block=%.0fs/%d-strikes", l.block.Seconds(), l.strikes)
	case l.key == nil && chance("fail2ban", d.seed) < 0.3:
		*l = l.blocking(5*(1+d.seed%2), 600, resetting)
		d.say("fail2ban/%d-strikes", l.strikes)
	}
}

func (d *drawing) drawDialect(l *limit) {
	var name string
	name, l.announce = anyOf(d, dialects())
	if d.sometimes(0.4) {
		flaw, spoil := anyOf(d, flaws())
		name, l.announce = name+"/"+flaw, spoil(l.announce)
	}
	d.say("says=%s", name)
}

// drawLongQuota adds a quota of an hour or a day that is partly spent. The rest suffices for most crawls, and for each job.
func (d *drawing) drawLongQuota() {
	l := limit{kind: mocknet.Window, period: among(d, time.Hour, 24*time.Hour), refusal: refuse(among(d, 429, 403))}
	d.say("QUOTA")
	pages := max(d.speed*d.expected()*d.between(0.5, 3), float64(2*d.job))
	left := 1 + int(pages)/d.drawKey(&l)
	l.spent = int(float64(left) * d.between(0.2, 10))
	l.n = l.spent + left
	d.say("%d-of-%d/%.0fh %d", left, l.n, l.period.Hours(), l.refusal.status)
	d.drawDialect(&l)
	d.parts = append(d.parts, l.behaviour())
}

// drawIdleQuota announces a quota that the site does not enforce.
func (d *drawing) drawIdleQuota() {
	l := limit{kind: mocknet.Window}
	d.unenforced = true
	d.say("unenforced")
	d.drawAmount(&l, d.speed/d.between(1.5, 5)/float64(d.proxies))
	d.drawDialect(&l)
	count := l.behaviour()
	d.parts = append(d.parts, func(r *request) *answer {
		count(r)
		r.cause, r.limit = "", nil
		return nil
	})
}
