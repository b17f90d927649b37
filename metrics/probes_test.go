package metrics

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
)

// The engine reports probes with its lock held, so waiting for a scrape would stop all probes.
func TestScrapesHoldNoProbeUp(t *testing.T) {
	p := newProbes()
	for _, key := range []string{"default/a", "default/b", "default/c"} {
		p.Probed(key, health.Result{OK: true, Latency: time.Second})
	}
	scraped, recorded := make(chan prometheus.Metric), make(chan bool)
	go func() {
		p.Collect(scraped)
		close(scraped)
	}()
	<-scraped // the scrape has started and is blocked
	go func() {
		p.Probed("default/a", health.Result{Party: health.PartyDial})
		p.Probed("default/d", health.Result{OK: true})
		p.Forgotten("default/b")
		close(recorded)
	}()
	select {
	case <-recorded:
	case <-time.After(poll.Patience):
		t.Fatal("a probe waits for a scrape")
	}
	rest := 0
	for range scraped {
		rest++
	}
	if rest != 2 {
		t.Errorf("the scrape has %d series more, want those of its beginning: 2", rest)
	}
}

// The registry sorts the series of a scrape, in linear time only if they are in order already.
func TestSeriesArriveInOrder(t *testing.T) {
	p := newProbes()
	var want []string
	for round := range 3 {
		for _, i := range rand.New(rand.NewPCG(1, uint64(round))).Perm(100) {
			key := fmt.Sprintf("default/%d-%d", i, round)
			p.Probed(key, health.Result{OK: true})
			want = append(want, key)
		}
		p.sorted()
		p.Forgotten(want[0])
		want = slices.Sorted(slices.Values(want[1:]))
		var got []string
		for _, of := range p.sorted() {
			got = append(got, of.key)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("round %d: got %q, want %q", round, got, want)
		}
	}
	if n := testing.AllocsPerRun(10, func() { p.sorted() }); n > 0 {
		t.Error("an unchanged fleet is sorted again")
	}
}
