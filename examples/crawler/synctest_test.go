package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

// clientOf returns a client with two proxies that answer for the site themselves, without a socket.
func clientOf(t *testing.T, rules []lease.Rule, site http.HandlerFunc) *http.Client {
	store, err := lease.NewMemory(lease.Config{Targets: rules})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		endpoint := lease.Endpoint{Name: name, Scheme: "http", Host: name, Port: 3128}
		store.Set(lease.Candidate{Key: name, Endpoint: endpoint, MaxLeases: 10, Healthy: true})
	}
	dial := func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				w := httptest.NewRecorder()
				site(w, r)
				w.Result().Write(far)
			}
		}()
		return near, nil
	}
	transport, err := leasehttp.New(leasehttp.Config{Store: store, Base: &http.Transport{DialContext: dial}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { transport.Close() })
	return &http.Client{Transport: transport}
}

// The rule makes this crawl take minutes, which pass instantly.
func TestCrawlInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := []lease.Rule{{Name: "shop.test", Interval: 20 * time.Second}}
		client := clientOf(t, rules, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/private":
				w.WriteHeader(http.StatusForbidden)
			case "/":
				io.WriteString(w, `<a href="/private">`)
				for i := range 20 {
					fmt.Fprintf(w, `<a href="/%d">`, i)
				}
			}
		})
		var out strings.Builder
		began := time.Now()
		c := &crawl{client: client, out: &out, seen: map[string]bool{}, slots: make(chan struct{}, 1)}
		c.enqueue(t.Context(), &url.URL{Scheme: "http", Host: "shop.test", Path: "/"})
		c.pages.Wait()
		if pages := strings.Count(out.String(), "200 "); pages != 21 || time.Since(began) < 200*time.Second {
			t.Errorf("%d pages in %v, want 21 in at least 200s:\n%s", pages, time.Since(began), &out)
		}
	})
}
