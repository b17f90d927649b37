package gateway

import (
	"slices"

	"github.com/proxyfleet/fleet/internal/recent"
	"github.com/proxyfleet/fleet/internal/request/route"
	"github.com/proxyfleet/fleet/traffic"
)

const (
	// A trial begins when so many proxies were ignored, of which a silent one counts twice, or after so many attempts with any.
	ignoredProxies, ignoredAttempts = 3, 4
	// deadTunnels end a trial in which no tunnel was answered.
	deadTunnels = 3
)

// trials finds the sites that turn the TLS fingerprint of the gateway away. A site that is down, or that has banned the proxies, ends
// a handshake in the same way. So the client tries tunnels of its own, and keeps them only if they do better. The zero value is ready,
// and safe for concurrent use.
type trials struct {
	answering recent.Map[address, bool] // the sites that have answered an inspected request
	byPairing recent.Map[pairing, trial]
}

// trial is what the attempts of one pairing have shown at a site that has never answered the gateway.
type trial struct {
	proxies          []string // that were ignored
	weight, attempts int
	begun            bool

	answered bool // a tunnel was
	proven   bool // one through a proxy that was ignored
	dead     int  // the tunnels without an answer
	failed   bool
}

// trialState is what follows from a tunnel.
type trialState int

const (
	trialOpen trialState = iota
	trialPassed
	trialFailed
)

// noteAnswer takes the response of a site to an inspected request.
func (all *trials) noteAnswer(site address) {
	if !all.answering.Get(site) {
		all.answering.Put(site, true, lastingTime)
	}
}

// noteIgnored reports whether a trial has begun. After one has failed, the next begins only when that is forgotten.
func (all *trials) noteIgnored(p pairing, attempt route.Ignored) (begun bool) {
	if all.answering.Get(p.site()) || all.byPairing.Get(p).failed {
		return false
	}
	all.byPairing.Update(p, exemptTime, func(t trial) trial {
		if !slices.Contains(t.proxies, attempt.Proxy) && len(t.proxies) < 2*ignoredAttempts {
			t.proxies = append(slices.Clip(t.proxies), attempt.Proxy)
			t.weight++
		}
		if attempt.Silent {
			t.weight++
		}
		t.attempts++
		t.begun = t.begun || (!attempt.MayFallBack && (t.weight >= ignoredProxies || t.attempts >= ignoredAttempts))
		begun = t.begun
		return t
	})
	return begun
}

// noteTunnel applies the result of a tunnel. A trial that has passed may still fail, if the site has only banned the first proxies.
func (all *trials) noteTunnel(p pairing, proxy string, result traffic.Result) (state trialState) {
	if t := all.byPairing.Get(p); !t.begun || t.proven || t.failed {
		return trialOpen
	}
	all.byPairing.Update(p, exemptTime, func(t trial) trial {
		ignored := slices.Contains(t.proxies, proxy)
		switch {
		case result == traffic.OK:
			if !t.answered {
				state = trialPassed
			}
			t.answered, t.proven = true, t.proven || ignored
		case result == traffic.Failed, result == traffic.Broken:
			t.dead++
			t.failed = ignored || (!t.answered && t.dead >= deadTunnels)
			if t.failed {
				state = trialFailed
			}
		}
		return t
	})
	return state
}
