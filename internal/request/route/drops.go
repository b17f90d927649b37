package route

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

const (
	// A host counts as dropping the ordinary proxies after manyDrops, or after fewDrops if it has dropped all that work.
	fewDrops, manyDrops = 3, 8
	// A request then checks on them after as long as that has lasted, within these bounds. It is lost if it cannot be repeated.
	minDropCheck, maxDropCheck = 5 * time.Second, time.Minute
)

// drops are the connections through ordinary proxies that a host has not answered. They count across requests, because a dead
// tunnel cannot be repeated, and a client gives up before several attempts have timed out.
type drops struct {
	answered     time.Time // when the host last answered an ordinary proxy
	count        int       // since then
	proxies      []string  // the first manyDrops of them
	began, check time.Time
}

func (d *drops) planCheck(now time.Time) {
	d.check = now.Add(min(max(now.Sub(d.began), minDropCheck), maxDropCheck))
}

// recallDrops prepares the first attempt at a host.
func (r *Route) recallDrops(host string) {
	r.resort.host = host
	d := r.rt.drops.Get(host)
	if d.count == 0 {
		return
	}
	if now, seen := time.Now(), d.check; now.After(seen) {
		if d.planCheck(now); r.rt.drops.Set(host, d, resortMemory, func(old drops) bool { return old.check.Equal(seen) }) {
			return
		}
	}
	if r.resort.drops = d; d.count >= manyDrops {
		r.resort.ask = askingFirst
		if r.session != nil { // or the route would share its lease
			r.excluded = slices.Concat(r.excluded, d.proxies)
		}
	}
}

// noteDrops applies an attempt through an ordinary proxy. One whose request has left may have failed because of its URL.
func (r *Route) noteDrops(a *attempt) {
	r.rt.drops.Update(r.resort.host, resortMemory, func(d drops) drops {
		switch now := time.Now(); {
		case a.Evidence.Succeeded():
			return drops{answered: now}
		case a.exitSuspect && len(r.attempts) <= fewDrops: // a few dead exits in a row are chance
		case a.Evidence == blame.Unanswered && !a.unclear && a.fault != lease.RateLimited && !d.answered.After(r.began):
			if d.count++; d.count == 1 {
				d.began = now
			}
			if len(d.proxies) < manyDrops && !slices.Contains(d.proxies, a.Proxy) {
				d.proxies = append(slices.Clip(d.proxies), a.Proxy)
			}
			d.planCheck(now)
		}
		return d
	})
}
