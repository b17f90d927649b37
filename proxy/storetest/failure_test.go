package storetest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/proxyfleet/fleet/proxy"
)

const (
	endedContext   = "a call whose context has ended hides no error"
	failingBackend = "a failing backend hides no error"
	manyPages      = "more records than fit a page are all returned"
)

// remote is a store whose calls fail with their context or their backend. One method reports these failures as the error lie.
func remote(method string, lie error) func(*journal) {
	return func(j *journal) {
		fails := func(ctx context.Context, called string) (bool, error) {
			err := errors.Join(ctx.Err(), j.down)
			if called == method {
				return err != nil, lie
			}
			return err != nil, err
		}
		j.wrap = func(m *proxy.Memory) Store {
			return &faulty{
				Memory: m, get: failing(fails, "Get", m.Get), declared: failing(fails, "Declared", m.Declared),
				list: withoutArgument(fails, "List", m.List), live: withoutArgument(fails, "Live", m.Live),
				updateMeta: failing(fails, "UpdateMeta", m.UpdateMeta), updateStatus: failing(fails, "UpdateStatus", m.UpdateStatus),
			}
		}
	}
}

type failure = func(ctx context.Context, method string) (bool, error)

func failing[A, R any](fails failure, method string, call func(context.Context, A) (R, error)) func(context.Context, A) (R, error) {
	return func(ctx context.Context, a A) (none R, _ error) {
		if failed, err := fails(ctx, method); failed {
			return none, err
		}
		return call(ctx, a)
	}
}

func withoutArgument[R any](fails failure, method string, call func(context.Context) (R, error)) func(context.Context) (R, error) {
	with := failing(fails, method, func(ctx context.Context, _ struct{}) (R, error) { return call(ctx) })
	return func(ctx context.Context) (R, error) { return with(ctx, struct{}{}) }
}

// lossyStores lose errors or records.
func lossyStores() (all []broken) {
	for _, method := range []string{"Get", "List", "Live", "Declared", "UpdateMeta", "UpdateStatus"} {
		for _, caught := range []string{endedContext, failingBackend} {
			all = append(all,
				broken{name: method + " hides errors", caught: caught, journal: remote(method, nil)},
				broken{name: method + " turns errors into ErrNotFound", caught: caught, journal: remote(method, proxy.ErrNotFound)})
		}
	}
	const page = 1000
	return append(all,
		broken{name: "the journal hides errors", caught: failingBackend, journal: func(j *journal) { j.silent = true }},
		broken{name: "live has one page", caught: manyPages, wrap: func(m *proxy.Memory) Store {
			return &faulty{Memory: m, live: func(ctx context.Context) (map[string]proxy.Held, error) {
				live, err := m.Live(ctx)
				for _, uid := range slices.Collect(maps.Keys(live))[min(page, len(live)):] {
					delete(live, uid)
				}
				return live, err
			}}
		}},
		broken{name: "list has one page", caught: manyPages, wrap: func(m *proxy.Memory) Store {
			return &faulty{Memory: m, list: func(ctx context.Context) ([]*proxy.Proxy, error) {
				all, err := m.List(ctx)
				return all[:min(page, len(all))], err
			}}
		}},
		broken{name: "declared has one page", caught: manyPages, wrap: func(m *proxy.Memory) Store {
			return &faulty{Memory: m, declared: func(ctx context.Context, source string) ([]proxy.Key, error) {
				keys, err := m.Declared(ctx, source)
				return keys[:min(page, len(keys))], err
			}}
		}},
		broken{name: "watch begins with one page", caught: manyPages,
			wrap: filtered(func(_ *proxy.Memory, k proxy.Key) bool { return k.Name < "p-1000" })},
	)
}

func TestStoreThatReportsItsFailuresPasses(t *testing.T) {
	for _, c := range failureCases {
		if failures := record(t, c, journalled(remote("", nil))); len(failures) > 0 {
			t.Errorf("case %q fails: %q", c.name, failures)
		}
	}
}
