package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
)

// yieldCrawler is an ordinary HTTP/1.1 crawler in a process of its own. It takes its CA from the environment.
type yieldCrawler struct {
	Workers int
	Length  time.Duration
	// Pages ends the crawl early. Defaults to no limit.
	Pages int64
	// RoundRobin makes it rotate over proxies.txt. Otherwise it uses the proxy of its environment.
	RoundRobin bool
	// Backoff makes all workers wait after a 429.
	Backoff bool
	// Vary has the words of the flag -vary.
	Vary []string
}

// runYieldCrawler runs the crawler that some JSON describes, and prints the numbers of good and of lost pages.
func runYieldCrawler(description string) error {
	var c yieldCrawler
	if err := json.Unmarshal([]byte(description), &c); err != nil {
		return err
	}
	client, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.Length)
	defer cancel()
	var next, good, lost atomic.Int64
	var backoff *mocknet.Backoff
	if c.Backoff {
		backoff = new(mocknet.Backoff)
	}
	var workers sync.WaitGroup
	for worker := range c.Workers {
		workers.Go(func() {
			for ctx.Err() == nil {
				page := next.Add(1)
				if c.Pages > 0 && page > c.Pages {
					return
				}
				request := c.request(ctx, worker, page)
				arrived := fetchWithRetries(client, request, backoff)
				if arrived {
					good.Add(1)
				} else if ctx.Err() == nil {
					lost.Add(1)
				}
			}
		})
	}
	workers.Wait()
	_, err = fmt.Println(good.Load(), lost.Load())
	return err
}

func (c yieldCrawler) client() (*http.Client, error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: c.Workers, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(true)
	if c.RoundRobin {
		list, err := os.ReadFile("proxies.txt")
		if err != nil {
			return nil, err
		}
		proxies := strings.Fields(string(list))
		var turn atomic.Int64
		transport.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(proxies[int(turn.Add(1))%len(proxies)]) }
	}
	return &http.Client{Transport: transport, Timeout: 30 * time.Second}, nil
}

func (c yieldCrawler) request(ctx context.Context, worker int, page int64) *http.Request {
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint("https://shop.test/page/", page), nil)
	if slices.Contains(c.Vary, "query") {
		r.URL.RawQuery = fmt.Sprint("ref=", page)
	}
	if slices.Contains(c.Vary, "cookie") {
		r.Header.Set("Cookie", "consent=yes")
	}
	if slices.Contains(c.Vary, "token") {
		r.Header.Set("Authorization", fmt.Sprint("Bearer worker-", worker))
	}
	return r
}

// fetchWithRetries reports whether the page of a request has arrived in four tries. backoff may be nil.
func fetchWithRetries(client *http.Client, r *http.Request, backoff *mocknet.Backoff) bool {
	for range 4 {
		pause.For(r.Context(), backoff.Left(r.Host))
		if response, err := client.Do(r); err == nil {
			backoff.Note(r.Host, response.StatusCode, response.Header.Get("Retry-After"))
			text, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
			response.Body.Close()
			if err == nil && response.StatusCode == http.StatusOK {
				return strings.HasPrefix(string(text), "page "+r.URL.RequestURI()+";")
			}
		}
		pause.For(r.Context(), 500*time.Millisecond)
	}
	return false
}
