package blame

import (
	"math/bits"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// calmAttempts between two holds show that the second has a cause of its own.
const calmAttempts = 256

// lastingAfter is for how long an address must be refused, while others are served, to seem banned.
const lastingAfter = 12 * time.Second

// banVerdict records whether a site bans single addresses. Each new piece of evidence selects the first row that holds:
//
//	evidence                                                  verdict        the refusal of an unproven address then
//	only unproven addresses are refused, and most stay so;
//	  proven ones were served five times or more              bansConfirmed  says nothing about the site or the URL
//	five addresses in a row are still refused after 12 s      bansSuspected  says nothing about the URL
//	only unproven addresses are refused, and most stay so     bansSuspected  says nothing about the URL
//	any other                                                 noBans         counts like any other
//
// Lasting refusals confirm nothing, because a limit that bans would then get no hold when it takes the next addresses.
type banVerdict int

const (
	noBans banVerdict = iota
	bansSuspected
	bansConfirmed
)

// bans is what a site has shown about bans of single addresses. An address is proven while its last answer is a page. The crawls of TestBans
// fail without it.
type bans struct {
	verdict banVerdict
	shown   bool // see set
	log     decision.Recorder

	selective          bool // the site has served one address after it has refused unproven ones
	reported, returned int  // the addresses with a confirmed refusal, and those that were served again
	proven             provenAnswers

	// lasting counts the refusals in a row with lastingRun. A site that bans one address after another refuses proven ones too, as a shared limit
	// does. But a limit serves some of them again. TestBansOneByOneInALongList of internal/tests/yield fails without it.
	lasting     int
	lastingKind classify.Kind // of the latest

	wave  int // the number of the first refusal of the first hold after a calm
	since int // the number of the first refusal of the latest hold; the address of an earlier page may be banned now
}

// provenAnswers are the answers for addresses that were served since the latest hold. A limit that all addresses share refuses those as often as
// new ones. The crawl TestBans/shared-p300 fails without it.
type provenAnswers struct {
	count   int
	refused uint16 // a bit for each of the latest
	limited bool   // too many were refused
}

func (p *provenAnswers) add(refused bool) {
	p.count++
	p.refused <<= 1
	if refused {
		p.refused++
	}
	p.limited = p.limited || bits.OnesCount16(p.refused) >= bannedAfter
}

func (p *provenAnswers) areMostlyPages() bool {
	return p.count >= bannedAfter && othersPerRefusal*bits.OnesCount16(p.refused) <= p.count
}

// review applies the table of [banVerdict].
func (b *bans) review() {
	singlesOut := b.selective && !b.proven.limited && (b.returned == 0 || 2*b.returned < b.reported)
	switch {
	case singlesOut && b.proven.areMostlyPages():
		b.set(bansConfirmed, "some addresses keep being served while others are refused")
	case b.lasting >= bannedAfter:
		b.set(bansSuspected, "several addresses stay refused while others are served")
	case singlesOut:
		b.set(bansSuspected, "one address was served after others were refused")
	case b.proven.limited:
		b.set(noBans, "addresses that were just served are refused too")
	default:
		b.set(noBans, "refused addresses are served again")
	}
}

// set is the only function that changes the verdict. The first answers of a crawl change that back and forth, so the record says only whether
// confirmed bans concern any address.
func (b *bans) set(to banVerdict, evidence string) {
	b.verdict = to
	if shown := to == bansConfirmed && b.reported > b.returned; shown != b.shown {
		names := map[bool]string{false: "bans in doubt", true: "bans suspected"}
		b.log.Change(names[b.shown], names[shown], decision.Because("%s; %d of %d blamed ones have returned", evidence, b.returned, b.reported))
		b.shown = shown
	}
}

// noteHold takes the number of the first refusal of a hold.
func (b *bans) noteHold(first int) {
	if b.since == 0 || first-b.since > calmAttempts { // the refusals may be those of a wave of bans
		b.proven = provenAnswers{}
		b.wave = first
	}
	b.since = first
	b.review()
}

// notePage takes a page before the tallies do, with the earlier refusals of its URL and the series that it ends.
func (b *bans) notePage(by *address, cleared, series []*refusal) {
	switch {
	case len(by.series(ofAddress)) > 0:
		b.lasting = 0
	case by.lastPage > b.since:
		b.proven.add(false)
	}
	ofUnproven := func(r *refusal) bool { return r.address != by && (r.address.served == 0 || r.run != firstOfRun) }
	ofURLs := sampleOf(series, ofSite, func(r *refusal) bool { return ofUnproven(r) && !r.repeated })
	b.selective = b.selective || slices.ContainsFunc(cleared, ofUnproven) || ofURLs.Refusals >= bannedAfter
	b.review()
}

// noteRefusal takes a refusal before the tallies do, and sets its run and whether it seems banned. served is the number of the site's latest page.
func (b *bans) noteRefusal(r *refusal, served int) {
	a, own := r.address, r.address.series(ofAddress)
	othersServed := len(own) > 0 && own[0].number[ofSite] < served
	switch {
	// An address that has only met private URLs does not count. TestBannedProxiesBesidePrivateURLs of internal/tests/yield fails without that.
	case othersServed && r.at.Sub(own[0].at) >= lastingAfter && slices.ContainsFunc(own, (*refusal).isCleared):
		r.run = lastingRun
		b.lasting++
		b.lastingKind = r.Kind
	case len(own) > 0:
		r.run = laterInRun
	case a.lastPage > b.since:
		b.proven.add(true)
	}
	b.review()
	r.banned = (a.reported && othersServed) || (b.verdict == bansConfirmed && b.isUntested(a) && served > b.since)
}

// noteReported takes an address whose first refusal since a page is confirmed.
func (b *bans) noteReported() {
	b.reported++
	b.review()
}

// noteReturned takes such an address when it is served again.
func (b *bans) noteReturned() {
	b.returned++
	b.review()
}

// isUntested reports whether an address has had no page since several others have stayed refused. A long list finds bans only one by one.
func (b *bans) isUntested(a *address) bool {
	return b.reported-b.returned >= bannedAfter && a.lastPage <= b.since
}

// isRepeatedBy reports whether a refusal is that of a banned address, at a site whose bans last.
func (b *bans) isRepeatedBy(r *refusal) bool {
	return r.run == lastingRun && b.lasting >= bannedAfter && r.Kind == b.lastingKind
}

// explain reports whether a ban explains a refusal, if that takes some verdict at least.
func (b *bans) explain(r *refusal, least banVerdict) bool {
	return b.isRepeatedBy(r) || (b.verdict >= least && (r.address.served == 0 || r.banned))
}

// excuseURL reports whether a refusal says nothing about its URL. A wave of bans looks like a limit until an address is refused twice, and
// would use up the retries of a page by then. TestAWaveOfBansUsesUpNoRetries of internal/tests/yield fails without that.
func (b *bans) excuseURL(r *refusal, served int) bool {
	return b.explain(r, bansSuspected) || (!b.proven.limited && b.isUntested(r.address) && served > b.since)
}

// confirm returns a refusal that is enough by itself, or nil.
func (b *bans) confirm(r *refusal) []*refusal {
	if r.isCleared() && !r.isReported() && b.verdict == bansConfirmed && b.isUntested(r.address) {
		return []*refusal{r}
	}
	return nil
}

// mayBeWave reports whether a hold may be due to bans, because the site has not served most of the refused addresses again. A rate limit has least
// left for the address that it has served last, so the first 429s do not count. The crawl TestUsualSites/fail2ban-images fails without that.
func (b *bans) mayBeWave(refusesWith429 bool) bool {
	return b.lasting >= bannedAfter || !b.proven.limited && (2*b.returned < b.reported || b.reported == 0 && !refusesWith429)
}

// provenAmong returns the addresses of some pages that were served since the bans began, and not refused again.
func (b *bans) provenAmong(pages []page) (all []*address) {
	for _, p := range pages {
		if a := p.address; p.number > b.wave && len(a.series(ofAddress)) == 0 && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}
