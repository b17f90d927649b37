package controller

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/rest"
)

// silentServer counts requests, and answers none.
type silentServer struct{ requests atomic.Int32 }

func (s *silentServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests.Add(1)
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestLongListDoesNotFloodTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server silentServer
		s, err := New(Config{REST: &rest.Config{Host: "http://cluster.test", Transport: &server}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for i := range 50 {
			writers.Go(func() { _, _ = s.Put(ctx, key(fmt.Sprint("new-", i)), external(), "source/shop") })
			writers.Go(func() { _ = s.Delete(ctx, key(fmt.Sprint("old-", i))) })
		}
		synctest.Wait()
		if n := server.requests.Load(); n != maxDeclarers {
			t.Errorf("%d requests at once, want %d", n, maxDeclarers)
		}
		cancel()
		writers.Wait()
	})
}
