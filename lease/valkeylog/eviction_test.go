package valkeylog

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
)

// evict makes the engine evict all that its policy allows.
func evict(server *valkeytest.Server) {
	server.Do("CONFIG", "SET", "maxmemory", "1")
	server.Do("DBSIZE")
	server.Do("CONFIG", "SET", "maxmemory", "0")
}

// oldReleaseTakes reports whether release 0.2.0 gets the log.
func oldReleaseTakes(t *testing.T, server *valkeytest.Server) bool {
	script, err := os.ReadFile("testdata/take-0.2.0.lua")
	if err != nil {
		t.Fatal(err)
	}
	return strings.HasPrefix(server.Do("EVAL", string(script), "4", "{test}:fence", "{test}:holder", "{test}:log", "{test}:draft",
		"", "600000", "old", "true", "true"), "[ok ")
}

func wantHeld(t *testing.T, server *valkeytest.Server) {
	t.Helper()
	s := connectedForATerm(t, server)
	w := &writer{session: s.takeSession(), logger: s.logger}
	defer w.disconnect()
	if err := w.tryTakeOver(t.Context()); !errors.Is(err, errHeld) {
		t.Errorf("a takeover returns %v, want %v", err, errHeld)
	}
}

// silentHolder takes the log and never renews it.
func silentHolder(t *testing.T, c Config) {
	t.Helper()
	s, err := NewStandby(c)
	if err != nil {
		t.Fatal(err)
	}
	w := &writer{session: s.takeSession(), logger: s.logger}
	defer w.disconnect()
	if err := w.takeOver(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestEvictionEndsNoTerm(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		server := valkeytest.Start(t, program, "maxmemory-policy volatile-lru", "user blind on nopass ~* +@all -info")
		silentHolder(t, Config{URL: server.Released().URL("term=10m")})
		evict(server)
		if oldReleaseTakes(t, server) {
			t.Error("release 0.2.0 has taken the log from its holder")
		}
		wantHeld(t, server)

		// The holder cannot read the policy.
		silentHolder(t, Config{URL: "valkey://blind@127.0.0.1:" + server.Released().Port + "/test?term=10m"})
		evict(server)
		wantHeld(t, server)

		// The holder is of release 0.2.0.
		server.Do("FLUSHALL")
		if !oldReleaseTakes(t, server) {
			t.Fatal("release 0.2.0 does not get a free log")
		}
		server.Do("HSET", "{test}:log", fieldBatch, "1:old:1", fieldFormat, "2", fieldOffset, "0")
		evict(server)
		wantHeld(t, server)
	})
}

func TestOldReleaseSucceedsDeadHolder(t *testing.T) {
	t.Parallel()
	for policy, needsStandby := range map[string]bool{"noeviction": false, "volatile-lru": true} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			server := valkeytest.Start(t, valkeytest.Valkey, "maxmemory-policy "+policy).Released()
			silentHolder(t, Config{URL: server.URL("term=1s")})
			standby := connectedForATerm(t, server)
			poll.Until(t, "the takeover", func() bool {
				if needsStandby {
					standby.probe(t.Context())
				}
				return oldReleaseTakes(t, server)
			})
		})
	}
}

func TestWarnsOfPolicyThatLosesLog(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		server := valkeytest.Start(t, program)
		for policy, want := range map[string]int{"noeviction": 0, "volatile-lru": 0, "allkeys-lru": 1, "allkeys-random": 1} {
			server.Released().Do("CONFIG", "SET", "maxmemory-policy", policy)
			var lines strings.Builder
			silentHolder(t, Config{URL: server.URL("term=10m"), Logger: slog.New(slog.NewTextHandler(&lines, nil))})
			if strings.Count(lines.String(), "level=WARN") != want {
				t.Errorf("%s: want %d warnings:\n%s", policy, want, &lines)
			}
		}
	})
}
