package pace

import (
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
)

const (
	// banAfter is the time after which a block that no backoff has cured is taken for a ban.
	banAfter = 12 * time.Second
	// curesOfALimit is how many short blocks without a single ban between them show a limit.
	curesOfALimit = 3
	// harshDelay is how many times longer an approach takes at a limit that bans.
	harshDelay = 9
)

// blocking is what the blocks of a target have turned out to be.
type blocking int

const (
	unknownBlocks blocking = iota
	// curedBlocks end after a backoff, as those of most limits do.
	curedBlocks
	// singleBans hit one address after another, at any pace. They slow no other address.
	singleBans
	// harshLimit bans at the first excess. It hits many addresses at about the same count, and the others must stay slow.
	harshLimit
)

func (b blocking) String() string {
	return [...]string{"blocks unclear", "blocks end", "bans at any pace", "limit may ban"}[b]
}

// bans tells the bans of single addresses from those of a limit.
type bans struct {
	kind  blocking
	cured int   // the short blocks since the last single ban
	most  int   // the pages of the longest cycle of any address
	wave  *wave // the latest, or nil
	test  banTest

	allReturned bool // all addresses of a test for bans were served again, so that the pace is that of a limit
	restored    bool // an earlier process has learned a pace, which a single ban must not undo
}

// wave is a series of blocks that have begun with at most one round of pages between one and the next.
type wave struct {
	size    int
	pages   int  // the pages of the site at the latest block
	busiest bool // it has hit the address with the most pages
}

// The least sizes of a wave that may be a limit, that ends singleBans, and that shows a harshLimit.
func (s *site) smallWave() int  { return max(2, len(s.addresses)/20) }
func (s *site) mediumWave() int { return max(3, len(s.addresses)/10) }
func (s *site) largeWave() int  { return max(4, len(s.addresses)/5) }

// isInWave reports whether a block that begins now belongs to the latest wave.
func (s *site) isInWave() bool {
	return s.bans.wave != nil && s.pages-s.bans.wave.pages <= len(s.addresses)
}

// joinWave takes the first refusal of a block. A site that has banned single addresses may begin to ban many, which ends that
// verdict.
func (s *site) joinWave(a *address) {
	b := &s.bans
	if !s.isInWave() {
		s.beginWave()
	}
	b.wave.size++
	b.wave.pages = s.pages
	b.wave.busiest = b.wave.busiest || a.cycle.pages >= b.most
	a.block.wave = b.wave
	if b.kind == singleBans && b.wave.size >= s.mediumWave() {
		s.setBlocking(unknownBlocks, decision.Because("%d addresses were refused in one wave", b.wave.size))
	}
}

// beginWave also forgets a limit whose pace has fallen away. Sites lift their limits, and a later ban may have another cause.
func (s *site) beginWave() {
	if s.fresh.interval() == 0 && s.concurrency.most == 0 {
		s.bans.restored = false
		s.bans.allReturned = false
		if s.bans.kind == curedBlocks {
			why := decision.Because("the pace of the last limit has ended")
			s.setBlocking(unknownBlocks, why)
			s.setBanScout(nil, why)
			s.bans = bans{most: s.bans.most}
		}
	}
	s.bans.wave = &wave{}
}

// judgeBan takes a further refusal of a block. It judges the block once, when that has lasted while other addresses were served.
// Some sites ban single addresses at any pace, and others ban each one that exceeds their limit.
//
// TestSingleBansSlowNoOtherAddress fails without this.
func (s *site) judgeBan(a *address, now time.Time) {
	b := &s.bans
	w := a.block.wave
	if w == nil || now.Sub(a.block.began) < banAfter || s.outage.lasts() {
		return
	}
	a.block.wave = nil
	s.log.ChangeAddress(a.proxy, "backoff", "still refused", decision.Because("an address has had no page for %v, outside of an outage", now.Sub(a.block.began)))
	switch {
	case b.kind == singleBans:
		b.cured = 0
	case b.kind != unknownBlocks:
	case w.size >= s.largeWave() && a.served:
		s.setBlocking(harshLimit, decision.Because("addresses were refused %d times in one wave, and a backoff did not help; the pace may be the cause", w.size))
	case max(w.size, b.wave.size) < s.smallWave() && !w.busiest && !b.restored && !b.test.failed:
		s.acceptBans(decision.Because("an address stays refused, while busier ones are served"), now)
	}
}

// acceptBans undoes the slowdowns, because the site bans at any pace.
func (s *site) acceptBans(why decision.Reason, now time.Time) {
	next := s.bans.test.accepted(now)
	s.setBanScout(nil, why)
	s.setBlocking(singleBans, why)
	s.bans.cured = 0
	s.bans.test = next
	s.unlearn(decision.Because("the refused addresses seem banned, but not for their speed").For("for the remaining addresses"), now)
}

// endBlock takes a block that a page has ended. A short one may be chance, so it takes several of those to show a limit. A site
// with a rate limit serves an address again after its backoff.
//
// TestANetworkDoesNotSlowOtherAddresses fails without this.
func (s *site) endBlock(ended *block, served bool) {
	b := &s.bans
	if !served && ended.wave == nil { // Its block has begun before the crawl, and says nothing about the site.
		return
	}
	if b.test.endBlock(ended) && ended.explained { // TestBlocksThatEndGetNoScoutForBans of internal/tests/yield fails without this.
		b.allReturned = true
	}
	if !ended.explained || ended.wave == nil {
		s.setBanScout(nil, decision.Because("a refused address was served again"))
		b.test = banTest{}
	}
	if ended.wave == nil { // The block was taken for a ban.
		s.setBlocking(curedBlocks, decision.Because("an address that seemed banned was served again"))
		return
	}
	if ended.explained {
		return
	}
	b.cured++
	if b.cured >= curesOfALimit {
		s.setBlocking(curedBlocks, decision.Because("%d refused addresses were served again after a backoff", b.cured))
	} else {
		ended.wave.size--
	}
}
