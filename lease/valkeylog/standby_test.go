package valkeylog

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
)

// connectedForATerm runs a standby whose term is longer than any test, and backdates its connection by that term.
func connectedForATerm(t *testing.T, server *valkeytest.Server, options ...string) *Standby {
	s, err := NewStandby(Config{URL: server.URL(append(options, "term=10m")...)})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	poll.Until(t, "a connection", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.session.connected.IsZero() {
			return false
		}
		s.session.connected = s.session.connected.Add(-s.address.Term)
		return true
	})
	return s
}

func TestStandbyTakesOverAtOnce(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		server := valkeytest.Start(t, program)
		s := connectedForATerm(t, server)
		if keys := server.Do("DBSIZE"); keys != "0" {
			t.Errorf("the standby has written %s keys", keys)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		l, err := s.Open(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestStandbyWaitsIfHolderMayLive(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*valkeytest.Server, *Standby){
		"held":       func(server *valkeytest.Server, _ *Standby) { server.Do("SET", "{test}:holder", "1:other") },
		"back empty": func(server *valkeytest.Server, _ *Standby) { server.Restart() },
		"was a replica": func(server *valkeytest.Server, s *Standby) {
			server.Do("REPLICAOF", "127.0.0.1", valkeytest.FreePort(t))
			s.probe(t.Context())
			server.Do("REPLICAOF", "NO", "ONE")
		},
	} {
		server := valkeytest.Start(t, valkeytest.Valkey)
		s := connectedForATerm(t, server)
		event(server, s)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		if _, err := s.Open(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: Open returned %v, want it to wait", name, err)
		}
		cancel()
	}
}

func TestStandbyConfirmsPrimary(t *testing.T) {
	t.Parallel()
	old, next := valkeytest.Start(t, valkeytest.Valkey), valkeytest.Start(t, valkeytest.Valkey)
	sentinel := valkeytest.Start(t, valkeytest.Valkey, "sentinel monitor main 127.0.0.1 "+old.Port+" 1")
	s := connectedForATerm(t, sentinel, "master_set=main")
	sentinel.Do("SENTINEL", "REMOVE", "main") // unlike a failover, this is not announced
	sentinel.Do("SENTINEL", "MONITOR", "main", "127.0.0.1", next.Port, "1")
	ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
	defer cancel()
	if _, err := s.Open(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Open returned %v, want it to wait for a term on the new primary", err)
	}
}
