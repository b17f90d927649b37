package timeline_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease/internal/timeline"
)

type item struct {
	timeline.Position
	second int
}

func (i *item) Due() time.Time { return at(i.second) }

func at(second int) time.Time { return time.Unix(int64(second), 0) }

// TestAgreesWithScan puts, moves and drops items at random, and compares the timeline with a scan of them.
func TestAgreesWithScan(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	line := timeline.In(make([]*item, 2))
	items, in := make([]item, 40), map[*item]bool{}
	odd := func(i *item) bool { return i.second%2 == 1 }
	for step := range 5000 {
		if i := &items[random.IntN(len(items))]; random.IntN(3) == 0 {
			line.Drop(i)
			delete(in, i)
		} else {
			i.second, in[i] = random.IntN(100), true
			line.Put(i)
		}
		var next, nextEven time.Time
		for i := range in {
			if next = timeline.Earlier(next, i.Due()); !odd(i) {
				nextEven = timeline.Earlier(nextEven, i.Due())
			}
		}
		if first, ok := line.First(); line.Len() != len(in) || ok != (len(in) > 0) || ok && !in[first] {
			t.Fatalf("step %d: %d items and the first is %v, want %d items", step, line.Len(), first, len(in))
		}
		if !line.Next().Equal(next) || !line.NextExcept(odd).Equal(nextEven) {
			t.Fatalf("step %d: next are %v and %v, want %v and %v", step, line.Next(), line.NextExcept(odd), next, nextEven)
		}
	}
}

func TestUntilYieldsWhatIsDue(t *testing.T) {
	var line timeline.Timeline[*item]
	for _, second := range []int{5, 1, 6, 3} {
		line.Put(&item{second: second})
	}
	var got []int
	for i := range line.Until(at(5)) {
		if got = append(got, i.second); i.second == 1 {
			i.second = 4
			line.Put(i)
		} else {
			line.Drop(i)
		}
	}
	if want := []int{1, 3, 4, 5}; !slices.Equal(got, want) || line.Len() != 1 {
		t.Errorf("got %v and %d left, want %v and 1", got, line.Len(), want)
	}
}

func TestZeroTime(t *testing.T) {
	var zero time.Time
	for _, c := range []struct{ a, b, earlier, later time.Time }{
		{at(1), at(2), at(1), at(2)}, {at(2), at(1), at(1), at(2)}, {zero, at(1), at(1), at(1)}, {at(1), zero, at(1), at(1)}, {},
	} {
		if earlier, later := timeline.Earlier(c.a, c.b), timeline.Later(c.a, c.b); !earlier.Equal(c.earlier) || !later.Equal(c.later) {
			t.Errorf("of %v and %v, the earlier is %v and the later %v", c.a, c.b, earlier, later)
		}
	}
}
