package lease_test

import (
	"context"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/proxyfleet/fleet/lease"
)

// cheapestThatWorks takes the cheapest proxy with at least 80% successes at the target, or without results there.
type cheapestThatWorks struct{}

func (cheapestThatWorks) Rank(s lease.Standing) lease.Rank {
	return lease.Rank{A: uint64(number(s.Candidate, "price")), B: s.Used}
}

func (cheapestThatWorks) Choose(_ string, options []lease.Option) int {
	return slices.IndexFunc(options, func(o lease.Option) bool { return o.Results.Successes >= 4*o.Results.Failures })
}

// The cheap proxy is banned by one site. The policy avoids it there even after the cooldown, and keeps using it elsewhere.
func ExampleChooser_cheapest() {
	store := storeWith(cheapestThatWorks{}, "price", map[string]int{"datacenter": 1, "residential": 20})
	fmt.Println("shop:", use(store, "shop.example", lease.Banned))
	if _, err := store.ClearCooldowns(context.Background(), lease.CooldownFilter{}); err != nil {
		log.Fatal(err)
	}
	fmt.Println("shop:", use(store, "shop.example", lease.OK))
	fmt.Println("news:", use(store, "news.example", lease.OK))
	// Output:
	// shop: datacenter
	// shop: residential
	// news: datacenter
}

// weighted chooses in proportion to the attribute "weight". With more than 32 free proxies it does so within a random sample.
type weighted struct{ lease.Random }

func (weighted) Choose(_ string, options []lease.Option) (chosen int) {
	var total float64
	for i, o := range options {
		weight := number(o.Candidate, "weight")
		total += weight
		if rand.Float64()*total < weight {
			chosen = i
		}
	}
	return chosen
}

func ExampleChooser_weighted() {
	store := storeWith(weighted{}, "weight", map[string]int{"a": 60, "b": 30, "c": 10})
	share := shares(store)
	fmt.Printf("%.1f %.1f %.1f\n", share["a"], share["b"], share["c"])
	// Output: 0.6 0.3 0.1
}

// weightedOrder is exact in a fleet of any size. Each proxy draws an exponential distance from the front, divided by its weight,
// and the nearest wins.
type weightedOrder struct{}

func (weightedOrder) Rank(s lease.Standing) lease.Rank {
	distance := -math.Log1p(-s.Random) / number(s.Candidate, "weight")
	return lease.Rank{A: s.Front.A + uint64(distance*(1<<24))}
}

func (weightedOrder) Choose(string, []lease.Option) int { return 0 }

// One heavy proxy among hundreds would be missing from most samples, so the weights belong in Rank.
func ExampleChooser_weightedLargeFleet() {
	weights := map[string]int{"heavy": 600}
	for i := range 400 {
		weights[strconv.Itoa(i)] = 1
	}
	fmt.Printf("%.1f\n", shares(storeWith(weightedOrder{}, "weight", weights))["heavy"])
	// Output: 0.6
}

// number returns a numeric attribute, which is at least 1.
func number(c *lease.Candidate, attribute string) float64 {
	n, _ := strconv.Atoi(c.Attributes[attribute])
	return float64(max(n, 1))
}

// storeWith returns a store whose proxies have one numeric attribute.
func storeWith(policy lease.Policy, attribute string, values map[string]int) *lease.Memory {
	store, err := lease.NewMemory(lease.Config{Policy: policy})
	if err != nil {
		log.Fatal(err)
	}
	for name, value := range values {
		store.Set(lease.Candidate{Key: name, Endpoint: lease.Endpoint{Name: name}, Healthy: true, MaxLeases: 5,
			Attributes: map[string]string{attribute: strconv.Itoa(value)}})
	}
	return store
}

// use leases a proxy, reports an outcome, and returns the name of the proxy.
func use(store lease.Store, target string, outcome lease.Outcome) string {
	ctx := context.Background()
	grant, err := store.Acquire(ctx, lease.Request{Target: target})
	if err != nil {
		log.Fatal(err)
	}
	l := grant.Leases[0]
	defer store.Release(ctx, l.ID)
	if err := store.Report(ctx, l.ID, lease.Report{Outcome: outcome}); err != nil {
		log.Fatal(err)
	}
	return l.Proxy.Name
}

// shares returns the share of 4,000 leases that each proxy gets.
func shares(store lease.Store) map[string]float64 {
	const leases = 4000
	share := map[string]float64{}
	for range leases {
		share[use(store, "shop.example", lease.OK)] += 1.0 / leases
	}
	return share
}
