package blame

import (
	"cmp"
	"hash/maphash"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// siteState is what a target has answered lately, attempt by attempt.
type siteState struct {
	audience audience
	usual    usual
	shedding shedding
}

// addressState is the same for one proxy.
type addressState struct {
	usual    time.Duration // 0 while unknown
	last     outcomes
	reported uint64 // the tick of a reported refusal after which it has served nothing, or 0
	banned   bool   // that was a block
}

// Visit is the part of a history that concerns one HTTP request. Unlike a tunnel, it has a caller, and shows how the site answers.
type Visit struct {
	Page
	Caller
	host, account, who digest
}

// Visit returns the history of a caller's request for a URL. What one caller gets for a URL says nothing about another.
func (h *History) Visit(target, host, url string, c Caller) Visit {
	v := Visit{Caller: c, host: h.digest(target, host), account: h.digest(target, c.Account), who: h.digest(target, c.Account, c.Details)}
	v.Page = Page{h, h.digest(target), h.digest(url) ^ v.who}
	return v
}

func (h *History) digest(parts ...string) digest {
	var hash maphash.Hash
	hash.SetSeed(h.seed)
	for _, part := range parts {
		_, _ = hash.WriteString(part)
		_ = hash.WriteByte(0)
	}
	return digest(hash.Sum64())
}

// Advise returns the advice for a new request.
func (v Visit) Advise() Advice {
	a := v.Page.Advise()
	v.h.mu.Lock()
	defer v.h.mu.Unlock()
	if c := v.h.callers.get(v.who, time.Now()); c != nil && c.final {
		a.Once = true
	}
	return a
}

// Hold returns how long the caller should wait before it asks again for an attempt, and how much of that the site has demanded.
// A result of 0 takes the turn of a caller that is held back.
func (v Visit) Hold() (wait, demanded time.Duration) {
	h, now := v.h, time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.callers.get(v.who, now)
	if c == nil || c.next.IsZero() {
		return 0, 0
	}
	demanded = max(0, c.retryAfter.Sub(now))
	if wait = max(demanded, c.next.Sub(now)); wait == 0 {
		c.next = now.Add(c.pause(now))
	}
	return wait, demanded
}

// Begin returns Attempt.Sent for an attempt that begins, and the time after which it is late, or 0 if that is unknown.
func (v Visit) Begin(proxy string, rotating bool) (sent uint64, patience time.Duration) {
	h, now := v.h, time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	if site := h.sites.get(v.target, now); site != nil {
		patience = site.usual.patience(h.addresses.get(through{proxy, v.target}, now).usual, rotating)
	}
	return h.tick(), patience
}

// Reported notes that a refusal was reported, so that the next attempt through its proxy is a trial.
func (v Visit) Reported(proxy string, fault lease.Outcome) {
	if fault != lease.Banned && fault != lease.RateLimited {
		return
	}
	h, now, key := v.h, time.Now(), through{proxy, v.target}
	h.mu.Lock()
	defer h.mu.Unlock()
	address := h.addresses.get(key, now)
	address.reported, address.banned = h.tick(), fault == lease.Banned
	h.addresses.put(key, address, now)
}

// Weigh notes the last of the attempts so far, and returns its past. It does so at once, because the other requests under way meet
// the same limit.
func (v Visit) Weigh(attempts []Attempt) Past {
	h, now, a := v.h, time.Now(), attempts[len(attempts)-1]
	if a.Evidence.Ambiguous() || a.Evidence == Limited {
		a.Past = v.Recall(a.Proxy)
	}
	if a.Body && a.Evidence.blocks() { // the site may have judged the body
		a.Past.Fetched, a.Past.Outdone = false, false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case a.Evidence.Succeeded():
		if v.noteSuccess(a, now); count(attempts, Challenged) > 0 {
			fetch(&h.sites, v.target, now).audience.passedAt = now
		}
	case a.Shed, a.Evidence.blocks(), a.Evidence == Limited:
		return v.noteRefusal(a, count(attempts, Challenged), now)
	}
	return a.Past
}

func (v Visit) noteSuccess(a Attempt, now time.Time) {
	h, key := v.h, through{a.Proxy, v.target}
	site, c, address := fetch(&h.sites, v.target, now), fetch(&h.callers, v.who, now), h.addresses.get(key, now)
	if a.Late {
		site.usual.addLate(a.Took, site.audience.manyURLs() || address.reported != 0, now)
		return
	}
	if !a.Body {
		site.usual.add(a.Took)
		site.usual.promptAt, address.usual = now, (3*cmp.Or(address.usual, a.Took)+a.Took)/4+1
	}
	if site.shedding.serve(&address.last); a.Sent > address.reported {
		address.reported = 0
	}
	h.addresses.put(key, address, now)
	h.hosts.put(v.host, true, now)
	if novel := h.accounts.get(v.account, now); c.served {
		h.accounts.put(v.account, max(novel-1, 0), now)
	} else {
		h.accounts.put(v.account, min(novel+1, 2*changingAfter), now)
	}
	c.serve(a)
	site.audience.serve(v.who, v.url, a.Sent, h.tick(), now)
}

// noteRefusal takes the number of challenges that the request has got.
func (v Visit) noteRefusal(a Attempt, challenges int, now time.Time) Past {
	h := v.h
	site, c := fetch(&h.sites, v.target, now), fetch(&h.callers, v.who, now)
	r := refusal{Attempt: a, Caller: v.Caller, caller: c, now: now, alone: site.audience.alone(v.who, now)}
	r.changing = h.accounts.get(v.account, now) >= changingAfter
	if r.known = c.served || r.changing; a.Rotating && (r.known || a.Shed) || a.Shed && !h.hosts.get(v.host, now) {
		return a.Past // its next exit is another one, or the host may be dead
	}
	if c.refuse(a, v.url, h.tick(), now); r.known {
		site.audience.refuse(a, v.url)
	}
	r.many, r.othersServed = site.audience.manyURLs(), site.audience.sent > c.since
	r.trial, r.Past.Isolated = v.noteAddress(a, site, now)
	r.clear = v.clearsURL(r, challenges, site.audience.guards(v.url, challenges, now))
	if r.clear && !c.clear && c.served && r.telling() {
		c.shared = site.audience.trouble(v.who, now)
	}
	return r.settle()
}

// noteAddress reports whether a refusal is that of a trial, and whether it was shed amid successes.
func (v Visit) noteAddress(a Attempt, site *siteState, now time.Time) (trial, isolated bool) {
	key := through{a.Proxy, v.target}
	address := v.h.addresses.get(key, now)
	if a.Shed && address.reported == 0 { // the failures of a trial are neither chance nor news
		isolated = a.Past.ServedTarget && site.shedding.shed(&address.last)
		v.h.addresses.put(key, address, now)
	}
	return address.reported != 0 && (a.Past.ServedTarget || address.banned == a.Evidence.blocks()), isolated
}

// clearsURL reports whether a refusal has another cause than its URL.
func (v Visit) clearsURL(r refusal, challenges int, guarded bool) bool {
	broken := v.h.urls.get(v.url, r.now).broken
	switch {
	case r.many, r.Evidence == Limited:
		return true
	case r.Evidence == Challenged:
		return (r.Session || !guarded) && (challenges == 1 && !broken || len(r.caller.urls) > 1)
	case r.Evidence == Forbidden:
		return r.Past.Fetched || r.Past.ForbiddenURLs+1 >= bannedAfter
	}
	return r.Session && !r.Past.Isolated && !broken
}

func count(attempts []Attempt, e Evidence) (n int) {
	for _, a := range attempts {
		if a.Evidence == e {
			n++
		}
	}
	return n
}

// fetch returns the value of a key, which it adds or renews.
func fetch[K comparable, V any](r *recent[K, *V], key K, now time.Time) *V {
	value := r.get(key, now)
	if value == nil {
		value = new(V)
	}
	r.put(key, value, now)
	return value
}
