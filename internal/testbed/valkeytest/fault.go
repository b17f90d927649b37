package valkeytest

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/lease"
)

// Holders are the processes under test, of which one at a time holds the log.
type Holders struct {
	// Store returns where crawlers send their next call. It is called concurrently.
	Store func() lease.Store
	// Current returns the process that holds the log.
	Current func() *os.Process
}

// Fault is a failure of the engine, of the holder, or of both.
type Fault struct {
	// Name describes it.
	Name string

	config     []string // of the engine
	wait       bool     // whether writes wait for a replica
	losesState bool
	inject     func(*scene)
}

// Faults returns all faults.
func Faults() []Fault {
	both := func(s *scene) { s.failOver(s.killHolder) }
	return []Fault{
		{Name: "engine killed", config: []string{"appendonly yes", "appendfsync no"}, inject: (*scene).restartEngine},
		{Name: "engine back empty", inject: (*scene).restartEngine},
		{Name: "replica behind", inject: func(s *scene) { s.failOver(func() {}) }},
		{Name: "holder killed", inject: (*scene).killHolder},
		{Name: "holder stopped", inject: (*scene).stopHolder},
		{Name: "both", inject: both, losesState: true},
		{Name: "both with WAIT", inject: both, wait: true},
	}
}

// scene is what a fault acts on.
type scene struct {
	term            time.Duration
	wait            bool
	engine, replica *Server
	holder          *os.Process
	crawl           *crawl
}

// Test starts an engine, and holders for its URL. It injects the fault while 20 crawlers lease, and fails if a lease is doubled
// or lost. For the one fault that loses state, it fails if the crawlers notice nothing.
func (f Fault) Test(t *testing.T, program string, term time.Duration, start func(url string) Holders) {
	s := &scene{term: term, wait: f.wait, engine: Start(t, program, f.config...)}
	s.replica = s.engine.Replica()
	options := []string{"term=" + term.String()}
	if f.wait {
		options = append(options, "replicas=1")
	}
	holders := start(s.engine.URL(options...))
	s.crawl = startCrawl(t, holders.Store)
	s.crawl.keepLeases()
	s.crawl.proceed()
	s.holder = holders.Current()
	f.inject(s)
	s.crawl.proceed()
	s.crawl.stop()
	seen := s.crawl.seen()
	t.Logf("%d grants, %d doubled, %d lost, at most %v without a grant", seen.grants, seen.doubled, seen.lost, seen.gap)
	if harmed := seen.doubled+seen.lost > 0; harmed != f.losesState {
		t.Errorf("leases were doubled or lost: %t, want %t", harmed, f.losesState)
	}
}

// outlastTerm waits until the holder's term has expired: 5 seconds with the default term.
func (s *scene) outlastTerm() { <-time.After(s.term * 5 / 3) }

func (s *scene) restartEngine() {
	s.engine.Kill()
	s.outlastTerm()
	s.engine.Restart()
}

// failOver lets the replica fall behind, kills the primary, and gives the replica its address.
func (s *scene) failOver(meanwhile func()) {
	s.replica.Do("REPLICAOF", "NO", "ONE")
	if !s.wait {
		s.crawl.proceed()
	}
	s.crawl.keepLeases()
	s.outlastTerm()
	s.engine.Kill()
	meanwhile()
	s.replica.Do("CONFIG", "SET", "port", s.engine.Port)
	s.replica.Port = s.engine.Port
	s.replica.Replica()
}

func (s *scene) killHolder() { s.engine.check(s.holder.Kill()) }

func (s *scene) stopHolder() {
	s.engine.check(s.holder.Signal(syscall.SIGSTOP))
	s.crawl.keepLeases()
	s.outlastTerm()
	s.engine.check(s.holder.Signal(syscall.SIGCONT))
}
