package storetest

import (
	"errors"
	"fmt"
	"sync"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/proxy"
)

// manyRecords exceeds the usual page sizes of databases, 1,000 and 1,024.
const manyRecords = 1030

var sizeCases = []testCase{
	{
		name:        "more records than fit a page are all returned",
		explanation: "Live, List, Declared and Watch have no limit. Garbage collection deletes the instances of records that Live omits.",
		run: func(f *fixture) {
			f.putMany()
			live, err := f.Store.Live(f.Context())
			if err != nil || len(live) != manyRecords {
				f.Fatalf("Live holds %d of %d records, with error %v", len(live), manyRecords, err)
			}
			for _, held := range live {
				f.stateOf(held.Key) // a cache has caught up then
			}
			if all, err := f.Store.List(f.Context()); err != nil || len(all) != manyRecords {
				f.Errorf("List returns %d of %d records, with error %v", len(all), manyRecords, err)
			}
			if keys, err := f.Store.Declared(f.Context(), source); err != nil || len(keys) != manyRecords {
				f.Errorf("Declared returns %d of %d keys, with error %v", len(keys), manyRecords, err)
			}
			o := f.watch(nil)
			poll.Until(f, "Watch delivered all keys at its beginning", func() bool { return o.distinct() >= manyRecords })
		},
	},
}

func (f *fixture) putMany() {
	f.Helper()
	const writers = 8
	failures := make([]error, writers)
	var group sync.WaitGroup
	for w := range writers {
		group.Go(func() {
			for i := w; i < manyRecords && failures[w] == nil; i += writers {
				d := proxy.Declaration{Spec: proxy.Spec{Provider: "lab"}}
				_, failures[w] = f.Store.Put(f.Context(), key(fmt.Sprintf("p-%04d", i)), d, source)
			}
		})
	}
	group.Wait()
	if err := errors.Join(failures...); err != nil {
		f.Fatalf("Put: %v", err)
	}
}
