package bolt

import (
	"path/filepath"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/pooltest"
	"github.com/proxyfleet/fleet/pool"
)

func TestPools(t *testing.T) {
	cfg := Config{Path: filepath.Join(t.TempDir(), "state.db")}
	s := openTest(t, cfg)
	pooltest.Run(t, func() pool.Declarer {
		closed(t, s)
		s = openTest(t, cfg)
		return s.Pools()
	})
}
