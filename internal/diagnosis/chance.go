package diagnosis

import (
	"fmt"

	"github.com/proxyfleet/fleet/traffic"
)

// chance finds a site that refuses a share of the requests at any pace, unless a limit holds the crawl back as well.
func (f *Facts) chance() finding {
	m := f.Minute
	refused := m.Denied + m.Errors
	if !f.ByChance || refused < several || f.quotaHolds() || f.Learned.Interval > 0 {
		return finding{}
	}
	state := traffic.Working
	if lossShare*m.lost() > m.requests() {
		state = traffic.Failing
	}
	return found(state, "chance", f.site()+" refuses about "+fraction(refused, refused+m.answered())+" of the requests at any pace",
		"In the last minute: "+count(m.pages(), "page", "pages")+" and "+count(refused, "refusal", "refusals")+
			". Slowing down did not lower that share, so the fleet retries instead.",
		"This is typical of a bot check. Send a browser's headers, cookies and TLS fingerprint, or try proxies of another network. "+
			"A slower crawl would not help.")
}

// fraction returns a share in words, to the nearest tenth.
func fraction(part, whole int64) string {
	tenths := min(max((20*part/whole+1)/2, 1), 9)
	if tenths == 5 {
		return "half"
	}
	return fmt.Sprint(10*tenths, "%")
}
