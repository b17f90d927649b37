package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

// A page is lost after so many tries.
const pages, workers, tries = 150, 4, 4

// crawl is an ordinary crawler, which knows nothing of proxyfleet. It takes its proxies in turn.
type crawl struct {
	shop      string
	client    *http.Client
	got, lost atomic.Int64

	refusals, banned int // as the shop has counted them
}

func newCrawl(shop string, proxies ...*url.URL) *crawl {
	var turn atomic.Int64
	next := func(*http.Request) (*url.URL, error) { return proxies[int(turn.Add(1))%len(proxies)], nil }
	return &crawl{shop: shop, client: &http.Client{Transport: &http.Transport{Proxy: next, MaxIdleConnsPerHost: workers}}}
}

func (c *crawl) run(ctx context.Context) {
	var page atomic.Int64
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for n := page.Add(1); n <= pages && ctx.Err() == nil; n = page.Add(1) {
				c.fetch(ctx, fmt.Sprint(c.shop, "/item/", n))
			}
		})
	}
	group.Wait()
}

func (c *crawl) fetch(ctx context.Context, page string) {
	for range tries {
		if _, err := get(ctx, c.client, page); err == nil {
			c.got.Add(1)
			return
		}
	}
	if ctx.Err() == nil {
		c.lost.Add(1)
	}
}

// readCounts asks the shop, without a proxy, what it has refused.
func (c *crawl) readCounts(ctx context.Context) error {
	text, err := get(ctx, &http.Client{Transport: &http.Transport{}, Timeout: 10 * time.Second}, c.shop+"/counts")
	if err != nil {
		return err
	}
	_, err = fmt.Sscan(text, &c.refusals, &c.banned)
	return err
}

func (c *crawl) String() string {
	return fmt.Sprintf("%3d pages, %3d lost", c.got.Load(), c.lost.Load())
}

func get(ctx context.Context, client *http.Client, page string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return "", err
	}
	resp, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", page, resp.Status)
	}
	return string(text), err
}
