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

// noteRefusal takes a refusal.
func (b *lastingBans) noteRefusal(r *refusal) {
	if r.lasting {
		b.count++
		b.kind = r.Kind
	}
}

// hasLastingBlock reports whether an address was refused long ago, and the site has served only others since. One that has only met private URLs
// does not count. TestBannedProxiesBesidePrivateURLs of internal/tests/yield fails without that.
func (s *site) hasLastingBlock(a *address, now time.Time) bool {
	own := a.series(ofAddress)
	cleared := slices.ContainsFunc(own, func(r *refusal) bool { return r.cleared })
	return cleared && now.Sub(own[0].at) >= minPause && own[0].number[ofSite] < s.served
}

// repeatsBan reports whether a refusal is that of a banned address, at a site whose bans last.
func (r *refusal) repeatsBan() bool { return r.lasting && r.address.standing.lasting.explain(r.Kind) }
