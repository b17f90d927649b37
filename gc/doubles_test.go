package gc_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/gc"
	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/provider"
)

const fleetID = "ours"

// backend is a provider whose instances the test sets. Its other methods are never called.
type backend struct {
	provider.Provider
	// beforeList and beforeDelete run in their calls, outside the lock. Their error is that of the call.
	beforeList   func(context.Context) error
	beforeDelete func(context.Context, provider.Ref) error

	mu        sync.Mutex
	instances []provider.Instance
	deletes   []provider.Ref
}

// List returns the instances even with an error, to catch a sweeper that uses a partial list.
func (b *backend) List(ctx context.Context) ([]provider.Instance, error) {
	var err error
	if b.beforeList != nil {
		err = b.beforeList(ctx)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.instances), err
}

// Delete removes an instance at once, as the contract says.
func (b *backend) Delete(ctx context.Context, ref provider.Ref) error {
	if b.beforeDelete != nil {
		if err := b.beforeDelete(ctx, ref); err != nil {
			return err
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deletes = append(b.deletes, ref)
	b.instances = slices.DeleteFunc(b.instances, func(in provider.Instance) bool {
		return in.ID == ref.ID && in.Marks.UID == ref.UID && (ref.Incarnation == "" || ref.Incarnation == in.Incarnation)
	})
	return nil
}

func (b *backend) add(all ...provider.Instance) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.instances = append(b.instances, all...)
}

// left returns the remaining incarnations, in order.
func (b *backend) left() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	left := []string{}
	for _, in := range b.instances {
		left = append(left, in.Incarnation)
	}
	slices.Sort(left)
	return left
}

// old makes an instance of our fleet that has been there for an hour: for UID x its ID is id-x and its incarnation inc-x.
func old(uid string) provider.Instance {
	return provider.Instance{ID: "id-" + uid, Incarnation: "inc-" + uid, Marks: provider.Marks{Fleet: fleetID, UID: uid},
		State: provider.Running, Created: time.Now().Add(-time.Hour)}
}

// olds returns several old instances with a common UID prefix.
func olds(prefix string, n int) (all []provider.Instance) {
	for i := range n {
		all = append(all, old(fmt.Sprintf("%s%02d", prefix, i)))
	}
	return all
}

// records are the records that a sweeper reads.
type records struct {
	// before runs in each reading, outside the lock, with the number of readings so far. Its error is that of the reading.
	before func(context.Context, int) error

	mu   sync.Mutex
	n    int
	held map[string]gc.Held
}

func (r *records) Live(ctx context.Context) (map[string]gc.Held, error) {
	r.mu.Lock()
	n := r.n
	r.n++
	r.mu.Unlock()
	if r.before != nil {
		if err := r.before(ctx, n); err != nil {
			return nil, err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.held), nil
}

// hold writes a record that holds what old makes, at a provider.
func (r *records) hold(providerName, uid string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.held == nil {
		r.held = map[string]gc.Held{}
	}
	r.held[uid] = gc.Held{Key: "default/" + uid, Provider: providerName, ID: "id-" + uid, Incarnation: "inc-" + uid}
}

// sweeper returns a Sweeper over the backends, with the test's changes to its configuration.
func sweeper(t *testing.T, r *records, backends map[string]*backend, change ...func(*gc.Config)) *gc.Sweeper {
	t.Helper()
	c := gc.Config{Fleet: fleetID, Providers: map[string]provider.Provider{}, Live: r.Live}
	for name, b := range backends {
		c.Providers[name] = b
	}
	for _, f := range change {
		f(&c)
	}
	s, err := gc.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func one(b *backend) map[string]*backend { return map[string]*backend{"cloud": b} }

// ledger is a recorder that keeps a line for each call.
type ledger struct{ recording.Events }

func (l *ledger) Swept(provider, result string, took time.Duration) {
	l.Addf("swept %s %s %v", provider, result, took)
}

func (l *ledger) Collected(provider, kind, result string) {
	l.Addf("collected %s %s %s", provider, kind, result)
}

func (l *ledger) Held(provider string, instances int) { l.Addf("held %s %d", provider, instances) }

// said returns the lines so far, in order, and forgets them.
func (l *ledger) said() []string {
	lines := append([]string{}, l.Take()...)
	slices.Sort(lines)
	return lines
}

// logged is a logger that writes without times, and what it wrote.
func logged() (*slog.Logger, *logText) {
	text := new(logText)
	return slog.New(slog.NewTextHandler(text, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == "created" {
			return slog.Attr{}
		}
		return a
	}})), text
}

type logText struct{ double.Log }

func (l *logText) lines() []string { return strings.Split(strings.TrimSuffix(l.String(), "\n"), "\n") }
