package command

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/manifest"
)

// targetRules applies edits of the FleetConfiguration's targets to a lease store. It is not safe for concurrent use.
type targetRules struct {
	current *manifest.Configuration // has the targets in force
	log     *slog.Logger
}

// apply gives the store the targets of a configuration, which may be nil, if they have changed.
func (r *targetRules) apply(c *manifest.Configuration, store *lease.Memory) {
	c = cmp.Or(c, &manifest.Configuration{})
	if slices.Equal(c.Targets, r.current.Targets) {
		return
	}
	if err := store.SetTargets(c.Rules()); err != nil {
		r.log.Error("the rules for targets are not applied", "err", err)
		return
	}
	r.current = c
	r.log.Info("applied the rules for targets", "rules", len(c.Targets))
}

// follow polls the documents until ctx ends, for a replica, which has no applier. It applies targets that two reads in a row
// agree on, because a file may be half written.
func (r *targetRules) follow(ctx context.Context, sources manifest.Sources, poll time.Duration, store *lease.Memory) {
	tick := time.NewTicker(cmp.Or(poll, time.Second))
	defer tick.Stop()
	previous, logged := r.current.Targets, ""
	for {
		if set, err := manifest.Load(sources); err == nil {
			targets := configuration(set).Targets
			if slices.Equal(targets, previous) {
				r.apply(set.Configuration, store)
			}
			previous, logged = targets, ""
		} else if err.Error() != logged {
			logged = err.Error()
			r.log.Error("refused the FleetConfiguration: the last rules for targets stay in force", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
