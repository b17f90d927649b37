package scrapy

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

func TestFallbackProxyIsTheLastResort(t *testing.T) {
	f := newFixture(t)
	for i := range 6 {
		f.add(fmt.Sprint("cheap", i), func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	}
	var private atomic.Int32
	dear := f.add("dear", func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "private.test" {
			private.Add(1)
			w.WriteHeader(http.StatusForbidden)
		}
	})
	dear.Fallback = true
	f.store.Set(dear)
	got := f.fetch("{}", strings.Fields("http://shop.test/1 http://shop.test/2 http://shop.test/3 http://private.test/1 http://private.test/2")...)
	if !strings.HasPrefix(got, "200 dear; 200 dear; 200 dear; 403 dear; 403 cheap") || private.Load() != 1 {
		t.Errorf("got %q, and %d private pages through the fallback proxy; want three pages, and one trial", got, private.Load())
	}
}

func TestBusySiteGetsNoFallbackProxy(t *testing.T) {
	f := newFixture(t)
	for i := range 6 {
		f.add(fmt.Sprint("cheap", i), func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	}
	dear := f.add("dear", func(http.ResponseWriter, *http.Request) {})
	dear.Fallback = true
	f.store.Set(dear)
	if got := f.fetch("{}", "http://shop.test/1"); !strings.HasPrefix(got, "503 cheap") {
		t.Errorf("got %q, want the 503 of an ordinary proxy", got)
	}
}
