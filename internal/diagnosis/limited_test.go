package diagnosis_test

import (
	"encoding/base64"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

var drawnSites = flag.Int("sites", 8, "a third of the number of sites that TestScopeOfLimits draws")

const blockText = "Verify you are human"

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
