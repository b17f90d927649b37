package controller

import (
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/pooltest"
	"github.com/proxyfleet/fleet/pool"
)

func TestPoolConformance(t *testing.T) {
	rest := restOf(t, sharedCluster(t).Kubeconfig())
	pooltest.Run(t, func() pool.Declarer {
		s, _ := runStore(t, Config{REST: rest, Fleet: "test"})
		return s.Pools()
	})
}
