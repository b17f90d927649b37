package bolt

import (
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"github.com/proxyfleet/fleet/proxy"
)

func TestConcurrentWritesShareTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Path: filepath.Join(t.TempDir(), "state.db")}
		s := openTest(t, cfg)
		update, transactions := s.journal.update, 0
		s.journal.update = func(do func(*bbolt.Tx) error) error {
			transactions++
			time.Sleep(time.Millisecond)
			return update(do)
		}
		var writers sync.WaitGroup
		for i := range 300 {
			writers.Go(func() {
				p, err := s.Put(t.Context(), key(i), proxy.Declaration{Spec: proxy.Spec{Provider: "lab"}}, "test")
				switch {
				case err != nil:
				case i%3 == 0:
					err = s.Delete(t.Context(), p.Key)
				default:
					p.Status.LatencyMillis = int64(i)
					_, err = s.UpdateStatus(t.Context(), p)
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		if transactions > 4 {
			t.Errorf("%d transactions for two writes of each of 300 records", transactions)
		}
		want := content(t, s)
		closed(t, s)
		if got := content(t, openTest(t, cfg)); got != want {
			t.Errorf("the file holds\n%s\nwant\n%s", got, want)
		}
	})
}
