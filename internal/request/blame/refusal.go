package blame

import "time"

// refusal is a failed attempt with all that decides whether it is about the address. The URL or the caller may be the cause instead.
type refusal struct {
	Attempt
	Caller
	caller *callerState
	now    time.Time

	clear        bool // the URL is not the cause
	many         bool // many URLs have failed in a row, and the target has served none
	trial        bool // the address was reported for the same before, and has served no caller since
	known        bool // the target has served the caller
	changing     bool // the caller differs with each request, so that it has no past of its own
	alone        bool // the target serves no other caller
	othersServed bool // it has served another since this one is refused
}

// settle returns the past of the attempt, and applies the refusal to its caller.
func (r refusal) settle() Past {
	c, past := r.caller, r.Past
	c.clear = c.clear || r.clear
	if past.Convincing = !r.Rotating && r.convincing(); !past.Convincing && r.everywhere() {
		past.Excused, c.excused = r.othersServed, r.othersServed
		r.restrain()
	}
	return past
}

// everywhere reports whether the caller is refused at all the addresses that it gets.
func (r refusal) everywhere() bool {
	c := r.caller
	few := r.spent() || !r.Session && r.now.Sub(c.began) >= refusedTime
	return c.refusals >= refusedAfter && (len(c.proxies) >= refusedAt || few)
}

// spent reports whether the refusal looks like that of a key whose quota is used up. A report would cost the proxy for as long.
func (r refusal) spent() bool { return r.Credentials && !r.Session && r.RetryAfter > trustedRetryAfter }

// convincing reports whether the refusal is reported without comparison.
func (r refusal) convincing() bool {
	c := r.caller
	switch {
	case r.spent():
		return r.clear && c.recovered && c.refusals == 1 // its refusals have been about single addresses before
	case r.everywhere() && !r.trusted() && len(c.charged) > 0:
		return false // each further report would slow the pace for all callers
	case r.trial:
		return !r.everywhere() || r.trusted()
	}
	return r.convincingAtFirst()
}

// convincingAtFirst reports the same for an address that has no reported refusal yet.
func (r refusal) convincingAtFirst() bool {
	c := r.caller
	switch {
	case r.Evidence.blocks() && r.Past.ForbiddenURLs+1 >= bannedAfter && len(c.proxies) < refusedAt && (r.alone || r.Session):
		return true // there is little to compare with
	case !r.clear, r.Evidence != Limited && !r.Past.ServedTarget && !r.tied():
		return false
	}
	return c.charge(r.Proxy, r.allowance()) || r.trusted()
}

// telling reports whether neither an expired login nor an outage explains the refusal.
func (r refusal) telling() bool { return r.Evidence.marked() || !r.Shed && !r.Credentials }

// tied reports whether a challenge is the only way for the request to get another proxy.
func (r refusal) tied() bool { return r.Session && r.Credentials && r.Evidence == Challenged }

// credible reports whether the caller is unlikely to be the cause. A site that fails for all may be down.
func (r refusal) credible() bool {
	down := r.Shed && !r.Late
	return r.known && (r.caller.recovered || r.caller.shared || !down && (r.changing || !r.Credentials && r.alone))
}

// trusted reports whether the refusals of the caller may be reported for any number of addresses.
func (r refusal) trusted() bool {
	switch {
	case !r.credible(), r.othersServed:
		return false
	case !r.Credentials && !r.Shed:
		return true // it has nothing that can expire
	}
	return r.now.Sub(r.caller.began) < trustTime && r.RetryAfter <= trustedRetryAfter
}

// allowance returns for how many addresses the refusals of a caller that is not trusted are reported, so that the pace is learned.
func (r refusal) allowance() int {
	switch {
	case r.credible() && !r.othersServed, r.tied(), r.Session && (r.known || r.Evidence == Limited):
		return maxCharged
	case r.othersServed, !r.alone && !(r.many && r.known):
		return 0
	case r.Evidence == Limited:
		return maxCharged
	case r.known && r.Evidence != Forbidden:
		return 1
	}
	return 0
}

// restrain decides what follows for a caller that several addresses have refused, none of which is reported. It is held back if
// waiting may help, and its requests are not retried unless that is likely.
func (r refusal) restrain() {
	c := r.caller
	passing := r.known && !r.othersServed && (r.many || r.Evidence == Challenged || r.Evidence == Limited)
	if !r.Rotating && (passing || r.Evidence == Limited) {
		c.next, c.retryAfter = r.now.Add(c.pause(r.now)), r.now.Add(min(r.RetryAfter, trustedRetryAfter))
	}
	hopeful := passing && r.Evidence != Forbidden && r.now.Sub(c.began) < trustTime
	c.final = !hopeful && (c.clear || len(c.urls) > 1 && r.Evidence.blocks())
}
