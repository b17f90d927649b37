package service

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/follow"
	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/manifest"
)

// targets applies edits of the FleetConfiguration's targets to a lease store, one at a time.
type targets struct {
	fixed   []lease.Rule // of the program
	inForce atomic.Pointer[manifest.Configuration]
	leases  *lease.Memory
	limits  *byteLimits
	log     *slog.Logger
}

func (t *targets) rules(c *manifest.Configuration) []lease.Rule {
	return slices.Concat(t.fixed, c.Rules())
}

func sameTargets(a, b *manifest.Configuration) bool { return slices.Equal(a.Targets, b.Targets) }

// apply gives the store the targets of a configuration, which may be nil, if they have changed.
func (t *targets) apply(c *manifest.Configuration) {
	c = cmp.Or(c, &manifest.Configuration{})
	t.applyByteLimits(c)
	next := *t.inForce.Load()
	if sameTargets(c, &next) {
		return
	}
	if err := t.leases.SetTargets(t.rules(c)); err != nil {
		t.log.Error("the rules for targets are not applied", "err", err)
		return
	}
	next.Targets = c.Targets
	t.inForce.Store(&next)
	t.log.Info("applied the rules for targets", "rules", len(c.Targets))
}

// follow polls the documents until ctx ends, for a service without an applier.
func (t *targets) follow(ctx context.Context, d Documents) {
	files := follow.New(t.inForce.Load(), follow.Config[*manifest.Configuration]{
		Read: func() (*manifest.Configuration, error) {
			set, err := manifest.Load(d.Sources)
			if err != nil {
				return nil, err
			}
			return configuration(set), nil
		},
		Equal:   func(a, b *manifest.Configuration) bool { return sameTargets(a, b) && sameByteLimits(a, b) },
		Settle:  true,
		Changed: t.apply,
		Failed: func(err error) {
			t.log.Error("refused the FleetConfiguration: the last rules for targets stay in force", "err", err)
		},
	})
	for running := true; running; running = pause.For(ctx, cmp.Or(d.Poll, time.Second)) {
		files.Poll()
	}
}
