package blame

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/request/classify"
)

// lastingBans counts the attempts in a row in which an address was refused long after its first refusal, while the site has served others. A site
// that bans one address after another refuses proven ones too, as a shared limit does. But a limit serves some of them again.
// TestBansOneByOneInALongList of internal/tests/yield fails without it.
type lastingBans struct {
	count int
	kind  classify.Kind // of the latest
}

// areShown reports whether the refusals of the site stay with their addresses.
func (b lastingBans) areShown() bool { return b.count >= bannedAfter }

// explain reports whether the site bans with a kind of refusal.
func (b lastingBans) explain(kind classify.Kind) bool { return b.areShown() && kind == b.kind }

// notePage takes a page, before the tallies do.
func (b *lastingBans) notePage(a *address) {
	if len(a.series(ofAddress)) > 0 {
		b.count = 0
	}
}

// noteRefusal takes a refusal, before the tallies do. served is the number of the site's latest page. An address that has only met private URLs
// does not count.
func (b *lastingBans) noteRefusal(r *refusal, served int, now time.Time) {
	own := r.address.series(ofAddress)
	if !slices.ContainsFunc(own, func(earlier *refusal) bool { return earlier.cleared }) {
		return
	}
	if now.Sub(own[0].at) >= minPause && own[len(own)-1].number[ofSite] < served {
		b.count++
		b.kind = r.Kind
	}
}

// repeatsBan reports whether a refusal is a further one of an address, at a site whose bans last.
func (r *refusal) repeatsBan() bool { return r.again && r.address.standing.lasting.explain(r.Kind) }
