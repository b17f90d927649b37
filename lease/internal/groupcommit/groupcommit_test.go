package groupcommit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestGather(t *testing.T) {
	for name, c := range map[string]struct {
		peak  int
		pause time.Duration // since the last commit
		later int           // callers that join a millisecond after the first
		want  time.Duration
	}{
		"a single client":        {peak: 1},
		"two clients":            {peak: 2},
		"the others return":      {peak: 8, later: 5, want: time.Millisecond},
		"too few return":         {peak: 8, later: 4, want: interval},
		"the last commit is old": {peak: 8, pause: interval},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var g Group
				commit(&g, c.peak)
				time.Sleep(c.pause)
				for range c.later {
					time.AfterFunc(time.Millisecond, g.Join)
				}
				if got := commit(&g, 1); got != c.want {
					t.Errorf("waited %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestPeakIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		commit(&g, 100)
		time.Sleep(2 * peakMemory)
		if got := commit(&g, 1) + commit(&g, 1); got != 0 {
			t.Errorf("a single client has waited %v", got)
		}
	})
}

// commit returns how long some callers wait for their commit to begin.
func commit(g *Group, callers int) time.Duration {
	began := time.Now()
	for range callers {
		g.Join()
		defer g.Leave()
	}
	g.Gather()
	return time.Since(began)
}
