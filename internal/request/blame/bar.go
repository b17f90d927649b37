package blame

import (
	"cmp"
	"slices"
	"time"
)

const maxBars = 16

// Bar keeps one URL from one proxy, because the site has answered with a rate limit.
type Bar struct {
	Proxy string
	Until time.Time
}

// Barred returns the proxies of the bars that have not ended, and the time until the first of them ends.
func Barred(bars []Bar) (proxies []string, first time.Duration) {
	for _, b := range bars {
		if left := time.Until(b.Until); left > 0 {
			proxies = append(proxies, b.Proxy)
			first = min(cmp.Or(first, left), left)
		}
	}
	return proxies, first
}

// Bars returns the bars of the URL and of a spent quota. They may have ended.
func (v *Visit) Bars() []Bar {
	now := v.lock()
	defer v.unlock()
	return append(v.spent(now).bars(), v.h.bars.get(v.url, now)...)
}

// bar obeys the Retry-After of a rate limit immediately for its URL at its address, whatever the cause turns out to be. A site may punish a
// client that asks again too early. TestBars fails without it.
func (v *Visit) bar(a Answer, now time.Time) {
	if a.isTooMany() && a.RetryAfter > 0 {
		bars := slices.DeleteFunc(slices.Clone(v.h.bars.get(v.url, now)), func(b Bar) bool { return b.Proxy == a.Proxy })
		v.h.bars.put(v.url, withLast(bars, Bar{a.Proxy, now.Add(a.RetryAfter)}, maxBars), now)
	}
}
