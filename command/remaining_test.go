package command

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/providertest"
)

// oneConnection is a provider whose Create hangs. Cancelling that breaks the lists in progress, as with libvirt.
type oneConnection struct {
	provider.Provider
	linger time.Duration // from the cancellation to the return of Create
	breaks atomic.Int32
}

func (p *oneConnection) Create(ctx context.Context, _ provider.Request) (provider.Instance, error) {
	<-ctx.Done()
	time.Sleep(p.linger)
	p.breaks.Add(1)
	return provider.Instance{}, ctx.Err()
}

func (p *oneConnection) List(ctx context.Context) ([]provider.Instance, error) {
	before := p.breaks.Load()
	time.Sleep(100 * time.Millisecond)
	if p.breaks.Load() != before {
		return nil, provider.ErrTransient
	}
	return p.Provider.List(ctx)
}

func TestExitListsInstancesDespiteACallInProgress(t *testing.T) {
	const documents = `apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: home
providers: [{name: cloud, type: cloud}]
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: one}
spec: {provider: cloud}
`
	for name, linger := range map[string]time.Duration{"cancelled": time.Millisecond, "stuck": 2 * lastListTimeout} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &oneConnection{Provider: new(providertest.Memory).Open("home"), linger: linger}
				open := func(provider.Environment, json.RawMessage) (provider.Provider, error) { return p, nil }
				o := newOptions(t)
				o.program.Providers = map[string]ProviderType{"cloud": {New: open, Outlives: true}}
				testenv.Check(t, os.WriteFile(o.files[0], []byte(documents), 0o600))
				s, err := openStandalone(t.Context(), o, slog.New(slog.DiscardHandler))
				testenv.Check(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				testenv.Check(t, s.runService(ctx))
				time.Sleep(linger)
				testenv.Check(t, s.discard())
				if err := s.remaining().unlisted; err != nil || p.breaks.Load() != 1 {
					t.Errorf("after %d cancelled calls, the last list has the error %v; want one call and no error", p.breaks.Load(), err)
				}
			})
		})
	}
}
