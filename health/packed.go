package health

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/secret"
)

// packedTarget is a [Target] as the engine keeps it: the fields that describe the proxy, and a pointer to the others, which most
// targets have in common.
type packedTarget struct {
	key, incarnation string
	scheme, host     string
	port             int
	user, password   secret.Text
	seed             Verdict
	seedLatency      time.Duration
	seedExit         string
	check            *Target // without the fields above; never modified
}

func (p *packedTarget) unpack() Target {
	t := *p.check
	t.Key, t.Incarnation, t.Seed, t.SeedLatency = p.key, p.incarnation, p.seed, p.seedLatency
	t.Scheme, t.Host, t.Port, t.User, t.Password = p.scheme, p.host, p.port, p.user, p.password
	t.SeedExit = p.seedExit
	return t
}

// packer packs targets. The zero value is ready to use.
type packer struct{ last *Target }

// pack shares the check with the previous target, if they have the same.
func (k *packer) pack(t Target) packedTarget {
	if k.last == nil || !sameCheck(k.last, &t) {
		k.last = &Target{
			ProxyTLS: t.ProxyTLS, TLS: t.TLS, URL: t.URL, URLs: slices.Clone(t.URLs), ExpectedStatus: slices.Clone(t.ExpectedStatus),
			Interval: t.Interval, Timeout: t.Timeout, SuccessThreshold: t.SuccessThreshold, FailureThreshold: t.FailureThreshold,
			ExitURL: t.ExitURL, Rotating: t.Rotating, Sparing: t.Sparing, Fallback: t.Fallback,
		}
	}
	return packedTarget{t.Key, t.Incarnation, t.Scheme, t.Host, t.Port, t.User, t.Password, t.Seed, t.SeedLatency, t.SeedExit, k.last}
}

func sameCheck(a, b *Target) bool {
	return a.ProxyTLS == b.ProxyTLS && a.TLS == b.TLS && a.URL == b.URL && slices.Equal(a.URLs, b.URLs) &&
		slices.Equal(a.ExpectedStatus, b.ExpectedStatus) && a.Interval == b.Interval && a.Timeout == b.Timeout &&
		a.SuccessThreshold == b.SuccessThreshold && a.FailureThreshold == b.FailureThreshold && a.ExitURL == b.ExitURL &&
		a.Rotating == b.Rotating && a.Sparing == b.Sparing && a.Fallback == b.Fallback
}
