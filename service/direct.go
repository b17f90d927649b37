package service

import (
	"fmt"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/provider/local"
)

// maxDirectLeases leaves the local proxy room for idle connections.
const maxDirectLeases = 500

// connectDirect gives the lease store the host's own address, if it comes first. That has no record, so nothing probes or lists it.
func (s *Service) connectDirect() (err error) {
	if !s.cfg.DirectFirst {
		return nil
	}
	s.direct, err = local.Listen(s.cfg.DirectDestinations, s.cfg.Logger)
	if err != nil {
		return fmt.Errorf("service: DirectFirst: %w", err)
	}
	at, login := s.direct.Address, s.direct.Credentials
	s.fleet.Leases().Set(lease.Candidate{
		Key: lease.DirectKey, MaxLeases: maxDirectLeases, Healthy: true,
		Endpoint: lease.Endpoint{
			Name: lease.DirectKey, Scheme: "http", Host: at.Addr().String(), Port: int(at.Port()), User: login.Username, Password: login.Password, ConstantExit: true,
		},
	})
	return nil
}

// hasLevels reports whether documents declare what depends on the two levels of proxies: fallback proxies, or pools.
func hasLevels(set *manifest.Set) bool {
	for _, p := range set.Proxies {
		if p.Spec.Fallback {
			return true
		}
	}
	for _, source := range set.ProxySources {
		if source.Template.Fallback {
			return true
		}
	}
	return len(set.Pools) > 0
}
