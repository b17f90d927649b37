package command

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/proxy"
)

// blockedCreate is a provider whose Create ignores its context.
type blockedCreate struct{ hanging }

func (p blockedCreate) Create(context.Context, provider.Request) (provider.Instance, error) {
	close(p.begun)
	<-p.end
	return provider.Instance{}, provider.ErrTransient
}

func (blockedCreate) Run(context.Context) error { return nil }

// A Create that is still running must not take effect beside the next leader.
func TestBlockedCreateEndsTheProcessAfterItsTerm(t *testing.T) {
	for name, before := range map[string]func(*testReplica, *memoryLog){
		"with a successor":    func(*testReplica, *memoryLog) {},
		"without a successor": func(r *testReplica, _ *memoryLog) { r.elector.cutOff.Store(true) },
		"after a lost log":    func(_ *testReplica, log *memoryLog) { close(log.taken) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := blockedCreate{hanging{new(providertest.Memory).Open("test"), make(chan struct{}), make(chan struct{})}}
				defer close(p.end)
				types := map[string]ProviderType{"blocked": {New: func(provider.Environment, json.RawMessage) (provider.Provider, error) { return p, nil }}}
				r := newReplica(t, &manifest.Configuration{Providers: []manifest.Provider{{Name: "cloud", Type: "blocked"}}}, types)
				log := &memoryLog{taken: make(chan struct{})}
				log.open, r.engine = func() LeaseLog { return offeredLog{log} }, &engine{standby: log}
				_, err := r.store.Put(t.Context(), proxy.Key{Namespace: "default", Name: "one"}, proxy.Declaration{Spec: proxy.Spec{Provider: "cloud"}}, "test")
				testenv.Check(t, err)
				go func() { r.ended <- r.campaign(t.Context()) }()
				r.elector.elect <- struct{}{}
				<-p.begun
				time.Sleep(time.Second)
				before(r, log)
				time.Sleep(10 * time.Second)
				r.elector.lose <- struct{}{}
				time.Sleep(r.options.shutdownTimeout + time.Second)
				if len(r.ended) == 0 || <-r.ended == nil || !r.logs("Create of provider") {
					t.Errorf("the process has not failed, or has not named the call:\n%s", r.journal)
				}
			})
		})
	}
}
