package storetest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// failureTimeout ends the calls of a store that waits for its backend to come back.
const failureTimeout = 2 * time.Second

const honestFailure = "A call gives its right answer, or an error other than ErrNotFound and ErrConflict. Garbage collection deletes " +
	"the instances of records that seem to be missing, and those whose status was not written."

var failureCases = []testCase{
	{
		name:        "a call whose context has ended hides no error",
		explanation: honestFailure,
		run: func(f *fixture) {
			canceled, cancel := context.WithCancel(f.Context())
			cancel()
			expired, cancel := context.WithDeadline(f.Context(), time.Now().Add(-time.Second))
			defer cancel()
			p := f.put(key("a"), declaration())
			f.tryReads(canceled, p)
			f.tryReads(expired, p)
			for _, written := range f.tryWrites(expired, f.putForWrites()) {
				f.stored(written)
			}
		},
	},
	{
		name:        "a failing backend hides no error",
		explanation: honestFailure,
		breaks:      true,
		run: func(f *fixture) {
			p, records := f.put(key("a"), declaration()), f.putForWrites()
			written := func() []*proxy.Proxy {
				repair := f.harness.Break(f.TB, f.Subject)
				defer repair()
				ctx, cancel := context.WithTimeout(f.Context(), failureTimeout)
				defer cancel()
				f.tryReads(ctx, p)
				return f.tryWrites(ctx, records)
			}()
			if f.harness.Reopen != nil {
				f.restart()
			}
			for _, want := range written {
				f.sameOverRestart(want)
			}
		},
	},
}

// succeeded reports whether a call has no error. It fails the case for an error that makes a claim about the record.
func (f *fixture) succeeded(method string, err error) bool {
	f.Helper()
	if errors.Is(err, proxy.ErrNotFound) || errors.Is(err, proxy.ErrConflict) {
		f.Errorf("%s reports a failure as %q, but the record exists unchanged", method, err)
	}
	return err == nil
}

// tryReads checks that each read fails or shows p.
func (f *fixture) tryReads(ctx context.Context, p *proxy.Proxy) {
	f.Helper()
	isP := func(q *proxy.Proxy) bool { return q != nil && q.UID == p.UID }
	shows := func(method string, found bool, err error) {
		f.Helper()
		if f.succeeded(method, err) && !found {
			f.Errorf("%s returns no error, but omits %v", method, p.Key)
		}
	}
	live, err := f.Store.Live(ctx)
	shows("Live", live[p.UID].Key == p.Key, err)
	got, err := f.Store.Get(ctx, p.Key)
	shows("Get", isP(got), err)
	all, err := f.Store.List(ctx)
	shows("List", slices.ContainsFunc(all, isP), err)
	keys, err := f.Store.Declared(ctx, source)
	shows("Declared", slices.Contains(keys, p.Key), err)
}

// putForWrites declares a record for each kind of write, because a failed write may still take effect.
func (f *fixture) putForWrites() (records []*proxy.Proxy) {
	f.Helper()
	for _, w := range f.writes() {
		records = append(records, f.put(key(strings.ToLower(w.name)), declaration()))
	}
	return records
}

// tryWrites makes each kind of write, and returns what must be stored after those that report success.
func (f *fixture) tryWrites(ctx context.Context, records []*proxy.Proxy) (written []*proxy.Proxy) {
	f.Helper()
	for i, w := range f.writes() {
		want := records[i].Clone()
		w.change(want)
		got, err := w.do(ctx, want.Clone())
		if !f.succeeded(w.name, err) {
			continue
		}
		if got == nil {
			f.Fatalf("%s returns neither a record nor an error", w.name)
		}
		want.Version = got.Version
		written = append(written, want)
	}
	return written
}
