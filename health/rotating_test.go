package health_test

import (
	"context"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/secret"
)

// exitProber fails for a number of logins, and records all.
type exitProber struct {
	dead   int
	party  health.Party
	logins map[string]bool
}

func (p *exitProber) Probe(_ context.Context, t health.Target) health.Result {
	if p.logins[t.Password.Reveal()] = true; len(p.logins) <= p.dead {
		return health.Result{Party: p.party, Bytes: 1}
	}
	return health.Result{OK: true, Bytes: 1}
}

func TestProbeOfRotatingProxyTriesSeveralExits(t *testing.T) {
	for _, c := range []struct {
		dead, exits int
		party       health.Party
		ok          bool
	}{
		{0, 1, "", true}, {3, 4, health.PartyTimeout, true}, {9, 4, health.PartyProxyRefusal, false}, {9, 1, health.PartyProxyTraffic, false},
	} {
		p := &exitProber{dead: c.dead, party: c.party, logins: map[string]bool{}}
		e, err := health.New(health.Config{Prober: p})
		testenv.Check(t, err)
		r := e.ProbeOnce(t.Context(), health.Target{
			Key: "a", Scheme: "http", Host: "vendor.test", Port: 1, Password: secret.New("p_{id}"), Rotating: true,
			URL: "http://probe.test/", ExpectedStatus: []int{204}, Interval: time.Minute, Timeout: time.Minute, SuccessThreshold: 1, FailureThreshold: 1,
		})
		if r.OK != c.ok || len(p.logins) != c.exits || r.Bytes != int64(c.exits) {
			t.Errorf("%+v: got %+v through %d exits", c, r, len(p.logins))
		}
	}
}
