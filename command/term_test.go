package command

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/manifest"
)

// idleStandby must not be opened.
type idleStandby struct {
	LeaseStandby
	running atomic.Bool
}

func (s *idleStandby) Run(ctx context.Context) {
	s.running.Store(true)
	<-ctx.Done()
}

func TestFollowerConnectsToEngine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := newReplica(t, &manifest.Configuration{}, nil), &idleStandby{}
		r.engine = &engine{standby: s}
		go func() { r.ended <- r.campaign(t.Context()) }()
		if synctest.Wait(); !s.running.Load() {
			t.Error("the standby does not run before the first term")
		}
	})
}
