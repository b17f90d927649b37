package pace

import (
	"math/rand/v2"
	"testing"
	"time"
)

func always(int, time.Time) bool { return true }

func confirming(addresses int, answer Answer) *crawl {
	c := newCrawl(addresses)
	c.confirms = true
	c.answer = answer
	return c
}

func (c *crawl) interval(proxy string) time.Duration {
	return c.Limits(Visit{Pair: Pair{Target: "shop", Proxy: proxy}, Now: c.now, Proxies: len(c.next)}).Interval
}

func TestRaisedLimitIsFoundWithinMinutes(t *testing.T) {
	c := confirming(4, TooMany)
	c.run(time.Minute, buckets(2*time.Second))
	c.run(time.Hour, buckets(8*time.Second))
	raised := buckets(2 * time.Second)
	c.run(7*time.Minute, raised)
	c.run(5*time.Minute, raised)
	if pages := sum(c.pages); pages < 480 {
		t.Errorf("%d pages of 600", pages)
	}
}

func TestOtherAnswersDoNotSlowALimitOf429(t *testing.T) {
	for _, other := range []Answer{Unavailable, Silent, Denied} {
		c := confirming(4, TooMany)
		limit := buckets(2 * time.Second)
		c.run(2*time.Minute, limit)
		requests := 0
		c.run(20*time.Minute, func(address int, now time.Time) bool {
			requests++
			if address == 0 && requests > 50 {
				requests = 0
				c.answer = other
				return false
			}
			c.answer = TooMany
			return limit(address, now)
		})
		if c.pages[0] < 450 {
			t.Errorf("answer %d: %d pages of 600", other, c.pages[0])
		}
	}
}

func TestSecondLimitWithAnotherAnswerIsLearned(t *testing.T) {
	c := confirming(4, TooMany)
	c.run(5*time.Minute, buckets(2*time.Second))
	c.answer = Unavailable
	second := buckets(6 * time.Second)
	c.run(5*time.Minute, second)
	c.run(10*time.Minute, second)
	if pages, refusals := sum(c.pages), sum(c.refusals); pages < 320 || refusals > 40 {
		t.Errorf("%d pages of 400, with %d refusals", pages, refusals)
	}
}

func TestSingleBansSlowNoOtherAddress(t *testing.T) {
	c := confirming(12, Denied)
	c.run(30*time.Second, always)
	for banned := 11; banned > 6; banned-- {
		c.run(30*time.Second, func(address int, _ time.Time) bool { return address < banned })
		if banned < 11 && c.pages[0] < 30 {
			t.Errorf("ban of address %d: another one gets %d pages of 30", banned, c.pages[0])
		}
	}
	if paces := c.Summaries(c.now); len(paces) > 0 {
		t.Errorf("the bans are described as a pace: %+v", paces)
	}
}

func TestBansAtOneCountKeepTheOthersSlow(t *testing.T) {
	c := confirming(12, Denied)
	c.run(10*time.Second, always)
	c.run(2*time.Minute, func(address int, _ time.Time) bool { return address%2 == 0 })
	if got := c.interval("0"); got < 1300*time.Millisecond {
		t.Errorf("half of the addresses were banned at 1s, and the others are back at %v", got)
	}
}

func TestSlowdownsEndWithTheErrorsOfABackend(t *testing.T) {
	for seed := range uint64(10) {
		c := confirming(12, Unavailable)
		random := rand.New(rand.NewPCG(seed, 0))
		c.run(30*time.Second, always)
		c.run(time.Minute, func(int, time.Time) bool { return random.IntN(2) == 0 })
		c.run(30*time.Second, always)
		c.run(30*time.Second, always)
		if pages := sum(c.pages); pages < 320 {
			t.Errorf("seed %d: %d pages of 360", seed, pages)
		}
	}
}
