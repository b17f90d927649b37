package yield

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"
)

var rivals = flag.Bool("rivals", true, "runs round-robin and the scoring rotator in TestScoreGrid and TestUneven too")

// TestScoreGrid measures sites with a bot score: each request is refused by a chance that may depend on its address, but not on the pace.
func TestScoreGrid(t *testing.T) {
	if *cells == 0 {
		t.Skip("needs -cells")
	}
	economize(t)
	all := drawnScoreCells()
	byLimit := map[string][]contest{}
	for _, cell := range all[min(*first, len(all)):min(*first+*cells, len(all))] {
		t.Run(cell.String(), func(t *testing.T) {
			byLimit[cell.under] = append(byLimit[cell.under], measureWithRivals(t, cell.String(), cell.crawl(*gridLength))...)
		})
	}
	if *rivals {
		for _, under := range slices.Sorted(maps.Keys(byLimit)) {
			t.Logf("%-8s %s", under, sumUp(byLimit[under]))
		}
	}
}

// contest has the results of one crawl with the fleet and with its rivals.
type contest struct{ fleet, roundRobin, scored result }

// sumUp returns the geometric mean of the fleet's pages relative to the better rival, and the sums of lost pages and bans.
func sumUp(all []contest) string {
	var logs float64
	var ours, theirs result
	for _, c := range all {
		logs += math.Log(float64(max(c.fleet.pages, 1)) / float64(max(c.roundRobin.pages, c.scored.pages, 1)))
		ours.add(c.fleet)
		theirs.add(c.roundRobin)
	}
	return fmt.Sprintf("%d crawls: %.0f%% of the better rival's pages, %d lost pages (round-robin %d), %d bans (round-robin %d)",
		len(all), 100*math.Exp(logs/float64(len(all))), ours.lost, theirs.lost, ours.bans, theirs.bans)
}

// TestUneven measures lists whose addresses are neither good nor banned.
func TestUneven(t *testing.T) {
	if *cells == 0 {
		t.Skip("needs -cells")
	}
	economize(t)
	for _, n := range unevenCrawls() {
		t.Run(n.name, func(t *testing.T) { measureWithRivals(t, n.name, n.crawl) })
	}
}

// measureWithRivals prints pages/refusals/lost/bans for each seed, and returns the results.
func measureWithRivals(t *testing.T, name string, c crawl) (all []contest) {
	figures := func(r result) string { return fmt.Sprintf("%d/%d/%d/%d", r.pages, r.refusals, r.lost, r.bans) }
	for i := range *seeds {
		c.seed = *seed + i
		got := contest{fleet: c.through(t, withFleet)}
		line := fmt.Sprintf("%-36s seed %d fleet %s", name, c.seed, figures(got.fleet))
		if *rivals {
			got.roundRobin = c.through(t, withRoundRobin)
			got.scored = c.through(t, withScores)
			line += fmt.Sprintf(" round-robin %s scored %s", figures(got.roundRobin), figures(got.scored))
		}
		fmt.Fprintln(t.Output(), line)
		all = append(all, got)
	}
	return all
}

// scoreCell is one cell of the grid.
type scoreCell struct {
	proxies, workers, percent int
	how, spread, under        string
}

// drawnScoreCells returns all cells in a random order, which is always the same.
func drawnScoreCells() (all []scoreCell) {
	for _, size := range [][2]int{{3, 1}, {3, 8}, {10, 1}, {10, 4}, {10, 32}, {30, 4}, {30, 8}, {50, 16}, {200, 8}, {200, 32}} {
		for _, percent := range []int{20, 35, 50, 65, 80} {
			for _, how := range []string{"403", "429", "503", "challenge"} {
				for _, spread := range []string{"equal", "wide", "split"} {
					for _, under := range []string{"none", "limit", "shared", "fail2ban", "harsh"} {
						all = append(all, scoreCell{size[0], size[1], percent, how, spread, under})
					}
				}
			}
		}
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (c scoreCell) String() string {
	return fmt.Sprintf("p%d-w%d-%d-%s-%s-%s", c.proxies, c.workers, c.percent, c.how, c.spread, c.under)
}

func (c scoreCell) crawl(length int) crawl {
	refusal := map[string]*answer{"403": refuse(403), "429": refuse(429), "503": refuse(503), "challenge": challenge(403)}[c.how]
	return crawl{
		answers: firstOf(c.limit(), byScore(c.share, refusal)),
		exits:   inNetworks(c.proxies, func(i int) int { return i }), workers: c.workers, length: length,
	}
}

// share returns the chance of a refusal for an address. Its mean is about that of the cell.
func (c scoreCell) share(standing float64) float64 {
	mean := float64(c.percent) / 100
	switch bad := min(mean+0.25, 0.95); {
	case c.spread == "equal":
		return mean
	case c.spread == "wide":
		return mean + 0.9*min(mean, 1-mean)*(2*standing-1)
	case standing < (mean-0.03)/(bad-0.03):
		return bad
	}
	return 0.03
}

// limit allows half of the pace of a crawl without refusals. It also counts the requests that the score refuses.
func (c scoreCell) limit() behaviour {
	each := perSecond(float64(c.workers) / float64(c.proxies))
	switch c.under {
	case "limit":
		return each.behaviour()
	case "shared":
		return perSecond(float64(c.workers)).with(func(l *limit) { l.key = together }).behaviour()
	case "fail2ban":
		return each.blocking(5, 600, resetting).behaviour()
	case "harsh":
		return each.refusedBy(refuse(403)).blocking(1, 3600, refusing).behaviour()
	}
	return firstOf()
}

// standing spreads the addresses evenly from 0 to 1, in an order that depends on the seed.
func (r *request) standing() float64 {
	order := stateOf[[]int](r.site, "standing")
	if *order == nil {
		*order = rand.New(rand.NewPCG(uint64(r.seed), 2)).Perm(len(r.exits))
	}
	return (float64((*order)[r.from]) + 0.5) / float64(len(r.exits))
}

func byScore(share func(standing float64) float64, a *answer) behaviour {
	return firstOf(ofBan.when(func(r *request) bool { return share(r.standing()) >= 1 }, a),
		ofChance.when(func(r *request) bool { return r.luck("score") < share(r.standing()) }, a))
}

func unevenCrawls() []named {
	step := func(at, below, above float64) func(float64) float64 {
		return func(standing float64) float64 {
			if standing < at {
				return below
			}
			return above
		}
	}
	strangers := func(r *request) bool {
		return chance("spell", r.seed, r.from, int(r.at.Seconds()/20+r.standing())) < 0.35
	}
	of := func(name string, proxies int, all ...behaviour) named {
		return named{name: name, crawl: crawl{answers: firstOf(all...), proxies: proxies}}
	}
	half := func(status int) behaviour { return atRandom(0.5, status) }
	long := func(n named) named {
		n.crawl.length = 400
		return n
	}
	return []named{
		of("score-wide", 50, byScore(func(s float64) float64 { return 0.05 + 0.9*s }, challenge(403))),
		of("score-few-good", 40, byScore(step(0.2, 0.05, 0.75), refuse(403))),
		of("score-503", 20, byScore(step(0.5, 0.02, 0.6), refuse(503))),
		of("score-429", 30, byScore(func(s float64) float64 { return 0.7 * s }, refuse(429))),
		of("hard-site", 30, byScore(step(0, 0, 0.5), challenge(403))),
		of("heat", 20, ofLimit.when(isHot, challenge(403))),
		of("strangers", 20, ofLimit.when(strangers, refuse(429))),
		of("dropped-start", 30, byScore(step(0.6, 1, 0), page(never))),
		// A limit that bans, and that an even rotation stays under.
		long(of("score-near-harsh", 30, perSecond(1.2).refusedBy(refuse(403)).blocking(1, 3600, refusing).behaviour(), byScore(step(0.3, 0.05, 0.6), challenge(403)))),
		{name: "score-sessions", crawl: crawl{answers: half(429), proxies: 20, sessions: true}},
		// What a baseline might hide.
		long(of("score-then-outage", 12, during(span{150, 210}, refuse(503)), half(503))),
		long(of("score-then-limit", 12, changing(half(429), 150, perSecond(0.5).behaviour()))),
		long(of("score-then-fail2ban", 12, changing(half(429), 150, fail2ban()))),
		long(of("score-then-bans", 12, changing(firstOf(), 150, byScore(step(0.5, 1, 0), refuse(403))), half(403))),
	}
}

// isHot refuses by a chance that grows with the requests of the address in the last half minute.
func isHot(r *request) bool {
	h := stateOf[struct {
		count float64
		at    time.Duration
	}](r.site, r.from)
	h.count, h.at = h.count*math.Exp((h.at-r.at).Seconds()/30)+1, r.at
	return r.luck("heat") < min(0.9, 0.03+h.count/80)
}

// evidence is what the scoring rotator knows about a proxy. It halves in a minute.
type evidence struct {
	pages, failures, seconds, busy float64
	at                             time.Duration
}

func (e *evidence) age(now time.Duration) {
	left := math.Exp2((e.at - now).Minutes())
	e.pages, e.failures, e.seconds, e.at = e.pages*left, e.failures*left, e.seconds*left, now
}

// withScores takes the proxy that promises the most pages a second, by Thompson sampling.
func withScores(t *testing.T, s *site) result {
	var mu sync.Mutex
	rr, all := &roundRobin{site: s, idle: map[tunnel][]time.Duration{}}, make([]evidence, len(s.exits))
	random := rand.New(rand.NewPCG(uint64(s.seed), 3))
	pick := func() (best int) {
		mu.Lock()
		defer mu.Unlock()
		most, now := 0.0, s.now()
		for i := range all {
			e := &all[i]
			e.age(now)
			good, bad := gamma(random, 1+e.pages), gamma(random, 1+e.failures)
			if promise := good / (good + bad) * (1 + e.pages + e.failures) / (0.7 + e.seconds) / (1 + e.busy/4); promise > most {
				best, most = i, promise
			}
		}
		all[best].busy++
		return best
	}
	get := func(ctx context.Context, host, path string, header http.Header) (reply, error) {
		from, began := pick(), s.now()
		got, err := rr.send(ctx, tunnel{from, host}, path, header)
		mu.Lock()
		defer mu.Unlock()
		e := &all[from]
		e.age(s.now())
		e.busy--
		e.seconds += max((s.now() - began).Seconds(), 0.5)
		if got.status == http.StatusOK && err == nil {
			e.pages++
		} else {
			e.failures++
		}
		return got, err
	}
	return runCrawler(t.Context(), s, func(int) getter { return get }, 0, s.length, nil)
}

// gamma draws from the gamma distribution with a shape of 1 or more, after Marsaglia and Tsang.
func gamma(random *rand.Rand, shape float64) float64 {
	for d := shape - 1.0/3; ; {
		x := random.NormFloat64()
		v := 1 + x/math.Sqrt(9*d)
		if v *= v * v; v > 0 && math.Log(random.Float64()) < x*x/2+d-d*v+d*math.Log(v) {
			return d * v
		}
	}
}
