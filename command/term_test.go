package command

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/manifest"
)

// lateHandover fails the first three calls of Take. Like the real one, it refuses a Put without a Take.
type lateHandover struct{ takes, puts int }

func (h *lateHandover) Take(context.Context) ([]byte, error) {
	if h.takes++; h.takes <= 3 {
		return nil, errors.New("unavailable")
	}
	return []byte("outdated"), nil
}

func (h *lateHandover) Put(context.Context, []byte) error {
	if h.takes <= 3 {
		return errors.New("it belongs to another term")
	}
	h.puts++
	return nil
}

// A leader whose Take has failed still removes the outdated message, and hands over its own leases.
func TestHandoverAfterFailedTake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, h := newReplica(t, &manifest.Configuration{}, nil), &lateHandover{}
		r.cluster.Handover = h
		ctx, end := context.WithTimeout(t.Context(), time.Minute)
		defer end()
		time.AfterFunc(time.Minute-time.Second, func() { close(r.ending) })
		if err := r.lead(ctx); err != nil || h.takes != 4 || h.puts != 1 {
			t.Errorf("the term ended with %v after %+v, want 4 takes and 1 put", err, *h)
		}
	})
}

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
