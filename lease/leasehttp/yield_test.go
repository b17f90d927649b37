package leasehttp_test

import (
	"cmp"
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/secret"
)

var drawnSites = flag.Int("sites", 8, "the number of sites that TestYield draws")

// The crawler of TestYield tries each page a few times.
const (
	crawlTime, crawlAttempts, crawlPause = 10 * time.Minute, 4, time.Second / 2
	blockText                            = "Verify you are human"
)

// limitedSite is a site with a limit that its crawler exceeds.
type limitedSite struct {
	Limit, Counts, Refusal string
	Interval               time.Duration // the mean that it allows
	Burst                  int
	Block                  time.Duration // after a refusal
	BanAfter               int           // refusals, after which the address is forbidden
	Slow, Banned           int           // proxies: the first ones, and the last ones
	Workers, Proxies       int
	Latency                time.Duration
}

func drawSite(seed int) limitedSite {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, r.Float64()) }
	among := func(all ...string) string { return all[r.IntN(len(all))] }
	s := limitedSite{
		Limit: among("bucket", "window", "sliding"), Counts: among("address", "address", "network", "all"),
		Refusal: among("429", "429 with Retry-After", "503", "403", "challenge", "text"),
		Workers: int(between(2, 65)), Proxies: int(between(3, 201)),
	}
	// The latency keeps the crawl at 2 to 10 requests a second.
	s.Latency = time.Duration(max(between(0.3, 1), float64(s.Workers)/10) * float64(time.Second))
	s.Interval = time.Duration(between(1.5, 5) * float64(s.Latency) * float64(s.key(s.Proxies-1)+1) / float64(s.Workers))
	s.Interval = min(s.Interval, 20*time.Second)
	s.Burst = max(3, min(int(between(4, 30)), int(time.Minute/s.Interval)))
	if s.Refusal == "403" || s.Refusal == "challenge" || s.Refusal == "text" || r.IntN(4) == 0 {
		s.Block = time.Duration(between(5, 60) * float64(time.Second))
	}
	return s
}

// key returns what the site counts the requests of an address under. Half of the addresses are in networks of four.
func (s limitedSite) key(address int) int {
	switch half := s.Proxies / 8 * 4; {
	case s.Counts == "all":
		return 0
	case s.Counts == "address":
		return address
	case address < half:
		return address / 4
	default:
		return address - half + half/4
	}
}

// gate enforces the limit of a site, and counts the refusals.
type gate struct {
	limitedSite
	mu       sync.Mutex
	served   map[int][]time.Time // by key
	full     map[int]time.Time   // by key: when the bucket is full, or the window ends
	blocked  map[int]time.Time   // by address
	strikes  map[int]int         // by address
	offences int
}

func newGate(s limitedSite) *gate {
	return &gate{limitedSite: s, served: map[int][]time.Time{}, full: map[int]time.Time{}, blocked: map[int]time.Time{},
		strikes: map[int]int{}}
}

// visit reports, after the latency, whether the site serves an address, and whether it has banned it.
func (g *gate) visit(address int) (served, banned bool) {
	latency := g.Latency * time.Duration(90+address*7%20) / 100
	if address < g.Slow {
		latency *= 4
	}
	defer func() { time.Sleep(latency) }()
	g.mu.Lock()
	defer g.mu.Unlock()
	banned = address >= g.Proxies-g.Banned || g.BanAfter > 0 && g.strikes[address] >= g.BanAfter
	if now := time.Now(); !banned && !now.Before(g.blocked[address]) {
		if g.allows(g.key(address), now) {
			return true, false
		}
		g.blocked[address] = now.Add(g.Block)
	}
	g.strikes[address]++
	if g.offences++; g.Refusal == "tarpit" {
		latency += 15 * time.Second
		return true, false
	}
	return false, banned
}

func (g *gate) allows(key int, now time.Time) bool {
	window, served := time.Duration(g.Burst)*g.Interval, g.served[key]
	switch {
	case g.Limit == "bucket":
		wait := max(g.full[key].Sub(now), 0) + g.Interval
		if wait <= window {
			g.full[key] = now.Add(wait)
		}
		return wait <= window
	case g.Limit == "window" && !now.Before(g.full[key]):
		g.full[key], served = now.Add(window), nil
	case g.Limit == "sliding" && len(served) > 0 && now.Sub(served[0]) >= window:
		served = served[1:]
	case len(served) == g.Burst:
		return false
	}
	g.served[key] = append(served, now)
	return true
}

// ServeHTTP takes the login of a proxy for its address.
func (g *gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
	address, _ := strconv.Atoi(strings.TrimSuffix(string(login), ":"))
	switch served, banned := g.visit(address); {
	case served:
		fmt.Fprint(w, r.URL.Path)
		return
	case banned:
		w.WriteHeader(http.StatusForbidden)
		return
	case g.Refusal == "429 with Retry-After":
		w.Header().Set("Retry-After", fmt.Sprint(int(max(g.Block, g.Interval).Seconds())+1))
	case g.Refusal == "challenge":
		w.Header().Set("X-Amzn-Waf-Action", "challenge")
		w.WriteHeader(http.StatusAccepted)
	}
	if status, err := strconv.Atoi(g.Refusal[:3]); err == nil {
		w.WriteHeader(status)
	}
	fmt.Fprint(w, blockText)
}

// yield is the result of a crawl.
type yield struct{ Pages, Lost, Offences int }

// crawl runs the workers of a site with a function that reports whether it has got a page.
func (g *gate) crawl(t *testing.T, fetch func(ctx context.Context, path string) bool) yield {
	ctx, cancel := context.WithTimeout(t.Context(), crawlTime)
	defer cancel()
	var paths, pages, lost atomic.Int32
	var workers sync.WaitGroup
	for i := range g.Workers {
		workers.Go(func() {
			time.Sleep(time.Duration(i+1) * time.Millisecond)
			for path, failures := "", 0; ctx.Err() == nil; {
				if failures == 0 {
					path = fmt.Sprint("/", paths.Add(1))
				}
				if failures++; fetch(ctx, path) {
					pages.Add(1)
					failures = 0
					continue
				}
				if time.Sleep(crawlPause); failures == crawlAttempts {
					lost.Add(1)
					failures = 0
				}
			}
		})
	}
	workers.Wait()
	time.Sleep(time.Minute) // for the answers under way
	g.mu.Lock()
	defer g.mu.Unlock()
	return yield{int(pages.Load()), int(lost.Load()), g.offences}
}

func (s limitedSite) roundRobin(t *testing.T) (y yield) {
	synctest.Test(t, func(t *testing.T) {
		var turn atomic.Int32
		g := newGate(s)
		y = g.crawl(t, func(context.Context, string) bool {
			served, _ := g.visit(int(turn.Add(1)) % s.Proxies)
			return served
		})
	})
	return y
}

func (s limitedSite) fleet(t *testing.T) (y yield) {
	synctest.Test(t, func(t *testing.T) {
		var c lease.Config
		if s.Refusal == "text" {
			c.Targets = []lease.Rule{{Name: "shop.test", Blocked: lease.Signs{Text: blockText}}}
		}
		store, err := lease.NewMemory(c)
		testenv.Check(t, err)
		for i := range s.Proxies {
			e := lease.Endpoint{Name: fmt.Sprint(i), Scheme: "http", Host: "192.0.2.1", Port: 3128, User: secret.New(fmt.Sprint(i))}
			store.Set(lease.Candidate{Key: e.Name, Endpoint: e, MaxLeases: 10, Healthy: true})
		}
		g := newGate(s)
		rt := newTransport(t, leasehttp.Config{Store: store, Wait: time.Minute, Base: newPipes(t, g.ServeHTTP)})
		y = g.crawl(t, func(ctx context.Context, path string) bool {
			r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://www.shop.test"+path, nil)
			resp, body, err := send(t, rt, r)
			if err == nil && (body == path) != (leasehttp.VerdictOf(resp).Outcome == lease.OK) {
				t.Errorf("%q has the verdict %+v", body, leasehttp.VerdictOf(resp))
			}
			return body == path
		})
	})
	return y
}

// TestYield crawls random sites with the defaults, and with round-robin. Unless blocks are long, round-robin gets nearly every page
// that a site allows, at the price of many offences and lost pages. Each address costs a few offences to find its pace,
// so a large fleet may exceed a fifth of them.
func TestYield(t *testing.T) {
	testenv.Simulation(t)
	ratios, costly := 0.0, 0
	for seed := range *drawnSites {
		s := drawSite(seed)
		ours, theirs := s.fleet(t), s.roundRobin(t)
		ratio := float64(ours.Pages) / float64(theirs.Pages)
		ratios += ratio
		t.Logf("site %d: %.2f of round-robin's pages: %+v against %+v on %+v", seed, ratio, ours, theirs, s)
		if ratio < 0.35 || ours.Lost > ours.Pages/25 || ours.Offences > max(100, theirs.Offences*3/4) {
			t.Errorf("site %d: too few pages, or too many lost ones or offences", seed)
		}
		if ours.Lost > ours.Pages/100 || ours.Offences > max(100, theirs.Offences/5) {
			costly++
		}
	}
	if costly > *drawnSites/4 {
		t.Errorf("%d sites have over 1 %% of lost pages, or over a fifth of round-robin's offences", costly)
	}
	if mean := ratios / float64(*drawnSites); mean < 0.85 {
		t.Errorf("on average %.2f of round-robin's pages", mean)
	}
}

// TestYieldOnUsualSites has six workers and twelve proxies. With -v it prints the table of docs/pace.md, as medians of five runs.
func TestYieldOnUsualSites(t *testing.T) {
	testenv.Simulation(t)
	const two = 2 * time.Second
	for _, site := range []struct {
		name           string
		allowed, least int // pages, and the percentage of them that the fleet must get
		limitedSite
	}{
		{"rate", 3660, 90, limitedSite{Limit: "bucket", Interval: two, Burst: 5, Refusal: "429"}},
		{"rate, 503", 3660, 90, limitedSite{Limit: "bucket", Interval: two, Burst: 5, Refusal: "503"}},
		{"ban after five refusals", 3660, 85, limitedSite{Limit: "bucket", Interval: two, Burst: 5, Refusal: "429", BanAfter: 5}},
		{"quota", 3600, 80, limitedSite{Limit: "window", Interval: two, Burst: 20, Refusal: "429"}},
		{"challenge", 3600, 72, limitedSite{Limit: "window", Interval: two, Burst: 10, Refusal: "challenge", Block: 20 * time.Second}},
		{"tarpit", 3660, 65, limitedSite{Limit: "bucket", Interval: two, Burst: 5, Refusal: "tarpit", Block: 30 * time.Second}},
		{"network", 2745, 75, limitedSite{Limit: "bucket", Interval: two, Burst: 5, Refusal: "429", Counts: "network"}},
		{"all addresses", 3005, 80, limitedSite{Limit: "bucket", Interval: time.Second / 5, Burst: 5, Refusal: "429", Counts: "all"}},
		{"slow and banned proxies", 7200, 85, limitedSite{Limit: "bucket", Burst: 1, Refusal: "429", Slow: 4, Banned: 2}},
	} {
		s, runs := site.limitedSite, 1
		if s.Counts, s.Workers, s.Proxies, s.Latency = cmp.Or(s.Counts, "address"), 6, 12, time.Second/2; testing.Verbose() {
			runs = 5
		}
		ours, theirs := medianOf(t, runs, s.fleet), medianOf(t, runs, s.roundRobin)
		percent := func(y yield) int { return int(math.Round(100 * float64(y.Pages) / float64(site.allowed))) }
		t.Logf("%s: %d %% %+v, round-robin %d %% %+v", site.name, percent(ours), ours, percent(theirs), theirs)
		most := max(100, theirs.Offences/5)
		if s.Refusal == "tarpit" { // it holds up round-robin, which thus has few offences
			most = ours.Pages / 10
		}
		if percent(ours) < site.least || ours.Lost > ours.Pages/100 || ours.Offences > most {
			t.Errorf("%s: want %d %% of the pages, with few lost ones and offences", site.name, site.least)
		}
	}
}

func medianOf(t *testing.T, runs int, run func(*testing.T) yield) yield {
	var pages, lost, offences []int
	for range runs {
		y := run(t)
		pages, lost, offences = append(pages, y.Pages), append(lost, y.Lost), append(offences, y.Offences)
	}
	median := func(all []int) int { return slices.Sorted(slices.Values(all))[runs/2] }
	return yield{median(pages), median(lost), median(offences)}
}
