package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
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
	// RoundRobin makes it rotate over proxies.txt.
	RoundRobin bool
	// Backoff makes all workers wait after a 429.
	Backoff bool
	// DeadList makes it choose from proxies.txt, and retry, as scrapy-rotating-proxies does.
	DeadList bool
	// Vary has the words of the flag -vary.
	Vary []string
}

// runYieldCrawler runs the crawler that some JSON describes, and prints the numbers of good and of lost pages.
func runYieldCrawler(description string) error {
	var c yieldCrawler
	if err := json.Unmarshal([]byte(description), &c); err != nil {
		return err
	}
	fetch, err := c.fetcher()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.Length)
	defer cancel()
	var next, good, lost atomic.Int64
	var workers sync.WaitGroup
	for worker := range c.Workers {
		workers.Go(func() {
			for ctx.Err() == nil {
				page := next.Add(1)
				if c.Pages > 0 && page > c.Pages {
					return
				}
				request := c.request(ctx, worker, page)
				arrived := fetch(request)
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

// usesFleet reports whether it takes the proxy of its environment.
func (c yieldCrawler) usesFleet() bool { return !c.RoundRobin && !c.DeadList }

// fetcher returns a function that reports whether the page of a request has arrived, with retries.
func (c yieldCrawler) fetcher() (func(*http.Request) bool, error) {
	list, err := os.ReadFile("proxies.txt")
	if err != nil {
		return nil, err
	}
	proxies := strings.Fields(string(list))
	if c.DeadList {
		return c.deadListFetcher(proxies), nil
	}
	proxy := http.ProxyFromEnvironment
	if c.RoundRobin {
		var turn atomic.Int64
		proxy = func(*http.Request) (*url.URL, error) { return url.Parse(proxies[int(turn.Add(1))%len(proxies)]) }
	}
	var backoff *mocknet.Backoff
	if c.Backoff {
		backoff = new(mocknet.Backoff)
	}
	client := c.client(proxy)
	return func(r *http.Request) bool { return fetchWithRetries(client, r, backoff) }, nil
}

func (c yieldCrawler) deadListFetcher(proxies []string) func(*http.Request) bool {
	var clients []*http.Client
	for _, proxy := range proxies {
		clients = append(clients, c.client(func(*http.Request) (*url.URL, error) { return url.Parse(proxy) }))
	}
	dead := mocknet.NewDeadList(len(proxies), rand.Float64)
	return func(r *http.Request) bool {
		for range mocknet.DeadListAttempts {
			proxy := dead.Pick()
			served, right := fetchOnce(clients[proxy], r, nil)
			dead.Note(proxy, served)
			if served {
				return right
			}
		}
		return false
	}
}

func (c yieldCrawler) client(proxy func(*http.Request) (*url.URL, error)) *http.Client {
	transport := &http.Transport{Proxy: proxy, MaxIdleConnsPerHost: c.Workers, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(true)
	return &http.Client{Transport: transport, Timeout: 30 * time.Second}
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
		if served, right := fetchOnce(client, r, backoff); served {
			return right
		}
		pause.For(r.Context(), 500*time.Millisecond)
	}
	return false
}

// fetchOnce reports whether a request has got a whole page with status 200, and whether that is the page of its URL.
func fetchOnce(client *http.Client, r *http.Request, backoff *mocknet.Backoff) (served, right bool) {
	response, err := client.Do(r)
	if err != nil {
		return false, false
	}
	defer response.Body.Close()
	backoff.Note(r.Host, response.StatusCode, response.Header.Get("Retry-After"))
	text, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	return err == nil && response.StatusCode == http.StatusOK, strings.HasPrefix(string(text), "page "+r.URL.RequestURI()+";")
}
