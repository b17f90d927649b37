package valkeylog_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/valkeylog"
)

// With shortTerm, any call may time out on a loaded machine.
const shortTerm, longTerm = "term=1s", valkeytest.LongTerm

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func tryOpen(t *testing.T, c valkeylog.Config, timeout time.Duration) (*valkeylog.Log, error) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	l, err := valkeylog.Open(ctx, c)
	if err == nil {
		t.Cleanup(func() { _ = l.Close() })
	}
	return l, err
}

func open(t *testing.T, url string) *valkeylog.Log {
	t.Helper()
	l, err := tryOpen(t, valkeylog.Config{URL: url}, time.Minute)
	must(t, err)
	return l
}

// refused checks that Open fails without waiting.
func refused(t *testing.T, c valkeylog.Config) {
	t.Helper()
	if _, err := tryOpen(t, c, time.Minute); err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Open(%s) = %v, want a final error", c.URL, err)
	}
}

// write appends records, and waits through outages until they are durable.
func write(t *testing.T, l *valkeylog.Log, records ...lease.Record) {
	t.Helper()
	n := l.Append(records...)
	poll.Until(t, "a commit", func() bool { must(t, l.Err()); return l.Sync(t.Context(), n) == nil })
}

// whenReady repeats a call during outages, and fails the test on any other error.
func whenReady(t *testing.T, call func() error) {
	t.Helper()
	var err error
	poll.Until(t, "an answer", func() bool { err = call(); return !errors.Is(err, lease.ErrNotReady) })
	must(t, err)
}

// stored opens the log as a successor, and returns its records.
func stored(t *testing.T, url string) (all []lease.Record) {
	t.Helper()
	l := open(t, url)
	must(t, l.Load(func(r lease.Record) error { all = append(all, r); return nil }))
	must(t, l.Close())
	return all
}

func wantStored(t *testing.T, l *valkeylog.Log, url string, want int) {
	t.Helper()
	must(t, l.Close())
	if got := len(stored(t, url)); got != want {
		t.Errorf("the successor has %d records, want %d", got, want)
	}
}

func TestOneHolder(t *testing.T) {
	t.Parallel()
	engine := valkeytest.Start(t, valkeytest.Valkey)
	first := open(t, engine.Released().URL(longTerm))
	engine.Do("PERSIST", "{test}:holder")
	if _, err := tryOpen(t, valkeylog.Config{URL: engine.URL(shortTerm)}, 3*time.Second); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("Open beside an idle holder: %v", err)
	}
	poll.Until(t, "a renewal by the idle holder", func() bool { return engine.Do("PTTL", "{test}:holder") != "-1" })
	first.Append(lease.Record{Lease: "queued"})
	wantStored(t, first, engine.URL("term=10m"), 1) // a released log needs no wait
	if first.Sync(t.Context(), first.Append(lease.Record{Lease: "late"})) == nil || first.Err() != nil {
		t.Error("a closed log confirms a record, or counts as failed")
	}
}

// A holder that was cut off never writes again, even if the engine has forgotten its successor.
func TestFence(t *testing.T) {
	t.Parallel()
	valkeytest.Each(t, func(t *testing.T, program string) {
		engine := valkeytest.Start(t, program, "user old on nopass ~* +@all").Released()
		old := open(t, "valkey://old@127.0.0.1:"+engine.Port+"/test?"+longTerm)
		engine.Do("ACL", "SETUSER", "old", "-eval")
		next := open(t, engine.URL(longTerm))
		write(t, next, lease.Record{Lease: "a"}, lease.Record{Lease: "b"})
		n := old.Append(lease.Record{Lease: "outdated"})
		engine.Restart() // empty, and with the old holder's rights
		poll.Until(t, "the fence", func() bool {
			err := old.Sync(t.Context(), n)
			if err == nil {
				t.Fatal("the old holder has confirmed a record")
			}
			return errors.Is(err, valkeylog.ErrFenced)
		})
		<-old.Failed()
		wantStored(t, next, engine.URL(longTerm), 2)
	})
}

func TestOutage(t *testing.T) {
	t.Parallel()
	type server = *valkeytest.Server
	for name, outage := range map[string]struct{ begin, end func(server) }{
		"down":  {server.Kill, server.Restart},
		"hangs": {func(s server) { s.Signal(syscall.SIGSTOP) }, func(s server) { s.Signal(syscall.SIGCONT) }},
		"full":  {func(s server) { s.Do("CONFIG", "SET", "maxmemory", "1") }, func(s server) { s.Do("CONFIG", "SET", "maxmemory", "0") }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			engine, ctx := valkeytest.Start(t, valkeytest.Valkey), t.Context()
			log := open(t, engine.URL(shortTerm))
			store, err := lease.NewMemory(lease.Config{Log: log})
			must(t, err)
			store.Set(lease.Candidate{Key: "a", MaxLeases: 2, Healthy: true})
			var g lease.Grant
			whenReady(t, func() (err error) { g, err = store.Acquire(ctx, lease.Request{}); return err })
			outage.begin(engine)
			_, acquireErr := store.Acquire(ctx, lease.Request{})
			_, renewErr := store.Renew(ctx, g.Leases[0].ID, time.Nanosecond)
			for what, err := range map[string]error{"Acquire": acquireErr, "Renew": renewErr, "Ready": log.Ready()} {
				if !errors.Is(err, lease.ErrNotReady) {
					t.Errorf("%s in the outage: %v", what, err)
				}
			}
			outage.end(engine)
			poll.Until(t, "the end of the outage", func() bool { return log.Ready() == nil })
			// Neither refused call has had an effect.
			whenReady(t, func() error { _, err := store.Renew(ctx, g.Leases[0].ID, 0); return err })
			whenReady(t, func() error { _, err := store.Acquire(ctx, lease.Request{}); return err })
		})
	}
}

func TestManyRecords(t *testing.T) {
	t.Parallel()
	engine := valkeytest.Start(t, valkeytest.Redis)
	log := open(t, engine.Released().URL(longTerm))
	records := make([]lease.Record, 20_000)
	for i := range records {
		records[i].Lease = strconv.Itoa(i)
	}
	write(t, log, records...)
	engine.Do("FLUSHALL")
	for _, r := range records[:3000] {
		log.Append(lease.Record{Lease: r.Lease, Gone: true})
	}
	wantStored(t, log, engine.URL(longTerm), 17_000)
}

func TestClockOfPredecessor(t *testing.T) {
	t.Parallel()
	engine := valkeytest.Start(t, valkeytest.Valkey)
	url, expires := engine.Released().URL(longTerm), time.Now().Add(time.Minute)
	log := open(t, url)
	write(t, log, lease.Record{Lease: "a", Expires: expires.Add(time.Hour)})
	must(t, log.Close())
	engine.Do("HSET", "{test}:log", "#offset", fmt.Sprint(int64(time.Hour))) // as a holder writes it whose clock is an hour ahead
	began := time.Now()                                                      // a translation is as precise as the calls are fast
	for successor := range 2 {
		if r := stored(t, url)[0]; r.Expires.Sub(expires).Abs() > max(time.Second, time.Since(began)) || !r.Ended.IsZero() {
			t.Errorf("successor %d reads %+v, want an open lease until %v", successor, r, expires)
		}
	}
}

func TestUnreadableLog(t *testing.T) {
	t.Parallel()
	engine := valkeytest.Start(t, valkeytest.Valkey)
	for _, damage := range [][]string{
		{"HSET", "{test}:log", "#format", "99", "#offset", "0"},
		{"HSET", "{test}:log", "#format", "1", "#offset", "0", "l", "\xff"},
		{"HSET", "{test}:log", "of", "another program"},
		{"SET", "{test}:log", "text"},
	} {
		engine.Do("FLUSHALL")
		engine.Do(damage...)
		before := engine.Do("DUMP", "{test}:log")
		refused(t, valkeylog.Config{URL: engine.URL("term=300ms")})
		if engine.Do("DUMP", "{test}:log") != before {
			t.Errorf("Open has changed the log after %q", damage)
		}
	}
}

// Earlier releases wrote ended leases without a bound. A successor keeps the latest, and all other records.
func TestLargeLogIsCutDown(t *testing.T) {
	t.Parallel()
	engine := valkeytest.Start(t, valkeytest.Valkey)
	url, now := engine.Released().URL(longTerm), time.Now()
	log := open(t, url)
	log.Append(lease.Record{Lease: "open", Expires: now}, lease.Record{Session: "s"})
	for i := range 70_000 {
		log.Append(lease.Record{Lease: fmt.Sprint(i), Ended: now.Add(-time.Duration(i) * time.Millisecond)})
	}
	write(t, log)
	must(t, log.Close())
	kept := map[string]bool{}
	for _, r := range stored(t, url) {
		kept[r.Lease+r.Session] = true
	}
	if len(kept) != 1<<15+2 || !kept["open"] || !kept["s"] || !kept["0"] || !kept["32767"] {
		t.Errorf("%d records are kept, want the open lease, the session and the latest 32,768", len(kept))
	}
	if n := engine.Do("HLEN", "{test}:log"); n != fmt.Sprint(len(kept)+3) {
		t.Errorf("the engine has %s fields for %d records", n, len(kept))
	}
}
