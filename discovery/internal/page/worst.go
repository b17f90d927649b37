package page

import (
	"cmp"
	"slices"

	"github.com/proxyfleet/fleet/internal/text/amount"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

const (
	worstRows = crawlRows - 1
	// worstRead is how many proxies are read from the ledger. Banned ones get their figures from these, and may rank low there.
	worstRead = 64
	// poorShare is the part of its attempts, one in so many, from which failures make a proxy one of the worst.
	poorShare = 20
)

type worstProxy struct {
	proxyLink
	Note, Success, Attempts string
}

// worstProxies returns the banned proxies, and then those that fail often. A share of failures alone would miss the banned ones, since
// they get no more requests. more is the number of banned proxies without a row.
func (f *Fleet) worstProxies() (rows []worstProxy, more int) {
	bans, notes := f.bans(), map[string]string{}
	var keys []string
	for _, c := range firstN(bans, worstRows) {
		keys = append(keys, c.Key)
		notes[c.Key] = "Banned by " + clip(cmp.Or(c.Target, "all targets"), maxName) + ", " + left(c.Until) + " left"
	}
	recent := map[string]traffic.Counts{}
	for _, r := range f.Traffic.Worst(worstRead) {
		recent[r.Name] = r.Recent
		if len(keys) < worstRows && r.Name != lease.DirectKey && isPoor(r.Recent) && !slices.Contains(keys, r.Name) {
			keys = append(keys, r.Name)
			notes[r.Name] = f.cooldownNote(r.Name)
		}
	}
	for i, label := range f.Labels(keys...) {
		row := worstProxy{proxyLink: linkTo("./", keys[i], label), Note: notes[keys[i]]}
		if c := recent[keys[i]]; c.Attempts() > 0 {
			row.Success, row.Attempts = amount.Share(c.Successes, c.Attempts()), grouped(c.Attempts())
		}
		rows = append(rows, row)
	}
	return rows, max(0, len(bans)-worstRows)
}

// bans returns the longest ban of each proxy that has one, those that end last first.
func (f *Fleet) bans() (bans []lease.CooldownInfo) {
	for _, c := range f.Cooling {
		if c.Outcome == lease.Banned && !c.HalfOpen && f.Available.Held[c.Key] {
			bans = append(bans, c)
		}
	}
	slices.SortStableFunc(bans, func(a, b lease.CooldownInfo) int { return b.Until.Compare(a.Until) })
	seen := map[string]bool{}
	return slices.DeleteFunc(bans, func(c lease.CooldownInfo) bool {
		repeated := seen[c.Key]
		seen[c.Key] = true
		return repeated
	})
}

func isPoor(c traffic.Counts) bool {
	return poorShare*max(c.Attempts()-c.Successes, c.Bans+c.RateLimits) >= c.Attempts()
}

func (f *Fleet) cooldownNote(key string) string {
	w := f.whyHeld(key)
	if w.Left == "" {
		return ""
	}
	return "Cooldown: " + w.Reason + ", " + w.Left + " left"
}
