package service

import (
	"context"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/pool"
)

// poolsTimeout bounds the read of the pools for a warning.
const poolsTimeout = time.Second

// Warnings returns a sentence for each problem that needs an operator, as /readyz and the status page
// show them. They quote no file, because /readyz needs no token. The wording may change.
func (s *Service) Warnings() []string {
	warnings := slices.Concat(s.byteLimitWarnings(), s.fleet.Warnings(), s.sourceWarnings(), s.inventory.Warnings())
	if s.documents.unapplied() {
		warnings = append(warnings, "The latest edit of the documents or lists is not applied; the log of the server has the reason.")
	}
	if s.documents.targets.needsRestart.Load() {
		warnings = append(warnings, "An edit of the FleetConfiguration is not applied until a restart; only its targets and byte limits change at once.")
	}
	if s.hasInvalidPool() {
		warnings = append(warnings, `The spec of a pool is invalid and is not applied; "proxyfleet get pools -A" has the reason.`)
	}
	if own := s.cfg.API.Warnings; own != nil {
		warnings = append(warnings, own()...)
	}
	return warnings
}

// hasInvalidPool reports whether the store holds a spec that the controller refuses, as a cluster may.
func (s *Service) hasInvalidPool() bool {
	ctx, cancel := context.WithTimeout(context.Background(), poolsTimeout)
	defer cancel()
	pools, _ := s.listPools(ctx) // a store logs its own outage
	return slices.ContainsFunc(pools, func(p *pool.Pool) bool { return !p.Deleting && pool.Validate(p.Spec) != nil })
}
