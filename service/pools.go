package service

import (
	"context"
	"errors"

	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// Pools returns the store in which the caller declares pools. It is nil if [Config.Store] is set without [Config.Pools].
func (s *Service) Pools() pool.Declarer { return s.cfg.Pools }

// connectPools makes the controller of the pools, if there is a store for them.
func (s *Service) connectPools() (err error) {
	if s.cfg.Pools == nil {
		return nil
	}
	members, ok := s.cfg.Store.(pool.Members)
	if !ok {
		return errors.New("service: configuration: Pools: needs a Store that implements pool.Members")
	}
	c := pool.Config{Pools: s.cfg.Pools, Members: members, Leases: s.fleet.Leases(), Ready: s.Ready, Logger: s.cfg.Logger}
	if !s.cfg.NoPoolRepair {
		c.Unreachable, c.RepairAfter = s.fleet.Unreachable, s.cfg.Intervals.WithDefaults().Stable
	}
	s.pools, err = pool.New(c)
	return err
}

func (s *Service) runPools(ctx context.Context) {
	if s.pools != nil {
		s.pools.Run(ctx)
	}
}

// permitCreate connects the fleet to the controller, which is made after it.
func (s *Service) permitCreate(ctx context.Context, p *proxy.Proxy) (refusal string, err error) {
	if s.pools == nil {
		return "", nil
	}
	return s.pools.PermitCreate(ctx, p)
}

func (s *Service) permitReplace(ctx context.Context, p *proxy.Proxy) (refusal string, err error) {
	if s.pools == nil {
		return "", nil
	}
	return s.pools.PermitReplace(ctx, p)
}

func (s *Service) listPools(ctx context.Context) ([]*pool.Pool, error) {
	if s.cfg.Pools == nil {
		return nil, nil
	}
	return s.cfg.Pools.List(ctx)
}
