package proxy_test

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/proxy/storetest"
)

// gatedJournal ends each commit with the result that the test sends.
type gatedJournal struct {
	proxy.Journal
	result chan error
}

func (j gatedJournal) Commit([]*proxy.Record, []proxy.Key) error { return <-j.result }

func numbered(i int) proxy.Key { return proxy.Key{Namespace: "crawl", Name: fmt.Sprintf("p%05d", i)} }

func TestWritesShareACommit(t *testing.T) {
	for result, stored := range map[error]int{nil: 101, errors.New("disk full"): 1} {
		synctest.Test(t, func(t *testing.T) {
			j := gatedJournal{result: make(chan error)}
			m := proxy.NewMemory(proxy.MemoryConfig{Journal: j})
			returned, watched := make(chan error, 101), make(chan proxy.Key, 101)
			go m.Watch(t.Context(), func(k proxy.Key) { watched <- k })
			want := func(returns, visible int) {
				t.Helper()
				synctest.Wait()
				if all, _ := m.List(t.Context()); len(returned) != returns || len(all) != visible || len(watched) != visible {
					t.Fatalf("%d writes returned, %d are listed and %d watched; want %d, and %d visible", len(returned), len(all), len(watched), returns, visible)
				}
			}
			for i := range 101 {
				go func() {
					_, err := m.Put(t.Context(), numbered(i), lab(), "test")
					returned <- err
				}()
				want(0, 0)
			}
			j.result <- nil
			want(1, 1)
			<-returned
			j.result <- result
			want(100, stored)
			for range 100 {
				if err := <-returned; !errors.Is(err, result) {
					t.Fatalf("error %v, want %v", err, result)
				}
			}
		})
	}
}

// Even a write without changes compares its version with the outcome of a commit that is under way.
func TestWriteWaitsForItsKey(t *testing.T) {
	for first, want := range map[error]error{nil: proxy.ErrConflict, errors.New("disk full"): nil} {
		synctest.Test(t, func(t *testing.T) {
			j, p := gatedJournal{result: make(chan error)}, proxy.Proxy{Key: numbered(0), Version: "1", Finalizer: true}
			m := proxy.NewMemory(proxy.MemoryConfig{Journal: j, Records: []proxy.Record{{Proxy: p}}})
			go m.Delete(t.Context(), p.Key)
			synctest.Wait()
			second := make(chan error, 1)
			go func() {
				_, err := m.UpdateStatus(t.Context(), &p)
				second <- err
			}()
			synctest.Wait()
			j.result <- first
			if err := <-second; !errors.Is(err, want) {
				t.Errorf("after a commit with error %v: got %v, want %v", first, err, want)
			}
		})
	}
}

func TestViewIsASnapshot(t *testing.T) {
	m := proxy.NewMemory(proxy.MemoryConfig{})
	var views []proxy.Listing
	view := func(err error) {
		all, viewErr := proxy.View(t.Context(), m)
		if err := errors.Join(err, viewErr); err != nil {
			t.Fatal(err)
		}
		views = append(views, all)
	}
	for port, i := range []int{2, 1, 2} {
		_, err := m.Put(t.Context(), numbered(i), proxy.Declaration{Spec: proxy.Spec{Provider: "lab", Port: int32(port + 1)}}, "test")
		view(err)
	}
	view(m.Delete(t.Context(), numbered(1)))
	for i, want := range []string{"1", "21", "23", "3"} {
		got := ""
		for _, p := range views[i].All() {
			got += fmt.Sprint(p.Spec.Port)
		}
		if got != want {
			t.Errorf("view %d has the ports %s, want %s", i, got, want)
		}
	}
}

func TestSecretWithTheNameOfItsProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secrets, d := storetest.NewSecrets(), lab()
		m := proxy.NewMemory(proxy.MemoryConfig{Secrets: secrets})
		d.Spec.Credentials = loginRef(numbered(0).Name, "", "").Credentials
		for i := range 2 {
			if _, err := m.Put(t.Context(), numbered(i), d, "test"); err != nil {
				t.Fatal(err)
			}
		}
		calls := 0
		go m.Watch(t.Context(), func(proxy.Key) { calls++ })
		synctest.Wait()
		for i, want := range []int{2, 0} {
			calls = 0
			secrets.Set("crawl", numbered(i).Name, proxy.Secret{})
			if synctest.Wait(); calls != want {
				t.Errorf("Secret %v changed %d records, want %d", numbered(i), calls, want)
			}
		}
	})
}

func TestMemoryOfARecord(t *testing.T) {
	testenv.Simulation(t)
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	const n = 3000
	m, before := proxy.NewMemory(proxy.MemoryConfig{}), heap()
	for i := range n {
		d := lab()
		d.Annotations, d.Spec.Attributes = map[string]string{"team": "ads"}, map[string]string{"country": fmt.Sprint(i % 10)}
		d.Spec.Credentials = loginRef(numbered(i).Name, "", "").Credentials
		if _, err := m.Put(t.Context(), numbered(i), d, "test"); err != nil {
			t.Fatal(err)
		}
	}
	if each := (heap() - before) / n; each > 1200 {
		t.Errorf("a record takes %d bytes", each)
	}
	runtime.KeepAlive(m)
}
