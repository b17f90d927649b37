package blame

import (
	"maps"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

// suspectTime is how long an address that gets only block pages is offered last, before it gets another request.
const suspectTime = 30 * time.Second

// blockPageProxies are the proxies that get only suspected block pages while others get good ones. They are offered last.
type blockPageProxies struct {
	until map[string]time.Time
	good  time.Time // when the site has last served a good page
}

// list returns the proxies whose time is not over.
func (s *blockPageProxies) list(now time.Time) []string {
	if len(s.until) == 0 {
		return nil
	}
	maps.DeleteFunc(s.until, func(_ string, until time.Time) bool { return now.After(until) })
	return slices.Collect(maps.Keys(s.until))
}

// note applies a page through a proxy. Some sites answer blocked addresses, such as those of one country, with a page that has status 200.
// TestProxiesWithBlockPagesAreOfferedLast fails without it.
func (s *blockPageProxies) note(proxy string, a *address, suspected bool, log decision.Recorder, now time.Time) {
	if !suspected {
		s.good, a.blockPages = now, 0
		delete(s.until, proxy)
		return
	}
	if s.until == nil {
		s.until = map[string]time.Time{}
	}
	a.blockPages++
	if s.doubts(a, now) && len(s.until) < 2*maxSuspects {
		if s.until[proxy].IsZero() {
			why := decision.Because("an address got %d pages in a row that look like block pages, while others got good ones", a.blockPages)
			log.ChangeAddress(proxy, "in use", "used last", why)
			log.ActOn(proxy, decision.UsedLast, why)
		}
		s.until[proxy] = now.Add(suspectTime)
	}
}

// doubts reports whether the next page of an address is likely to be a block page too.
func (s *blockPageProxies) doubts(a *address, now time.Time) bool {
	return a.blockPages > 1 && now.Sub(s.good) < suspectTime
}
