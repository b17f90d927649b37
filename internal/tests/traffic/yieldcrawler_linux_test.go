package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// yieldAttempts is how often the crawler tries a page. It does not pause between attempts: that would favor the fleet, whose gateway
// hides most refusals from it.
const yieldAttempts = 4

// yieldCrawler is an ordinary HTTP/1.1 crawler in a process of its own. It takes its CA from the environment.
type yieldCrawler struct {
	Workers int
	Length  time.Duration
	// Pages ends the crawl early. Defaults to no limit.
	Pages int64
	// Strategy is all that differs between the crawlers of one site.
	Strategy strategy
	// Delay is the time between the requests of one proxy under [withFixedDelay].
	Delay time.Duration
	// BadURLs matches the paths that no strategy can fetch, which therefore do not count as lost. Defaults to none.
	BadURLs *regexp.Regexp
	// Vary has the words of the flag -vary.
	Vary []string
}

// runYieldCrawler runs the crawler that some JSON describes, and prints the numbers of good and of lost pages.
func runYieldCrawler(description string) error {
	var c yieldCrawler
	if err := json.Unmarshal([]byte(description), &c); err != nil {
		return err
	}
	clients, err := c.clients()
	if err != nil {
		return err
	}
	send := c.Strategy.sender(clients, c.Delay)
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
				arrived := fetchWithRetries(send, request)
				if arrived {
					good.Add(1)
				} else if ctx.Err() == nil && (c.BadURLs == nil || !c.BadURLs.MatchString(request.URL.Path)) {
					lost.Add(1)
				}
			}
		})
	}
	workers.Wait()
	_, err = fmt.Println(good.Load(), lost.Load())
	return err
}

// clients returns a client for each line of proxies.txt, or for the fleet one that takes the proxy of its environment.
func (c yieldCrawler) clients() ([]*http.Client, error) {
	if c.Strategy == withFleet {
		return []*http.Client{c.client(http.ProxyFromEnvironment)}, nil
	}
	list, err := os.ReadFile("proxies.txt")
	if err != nil {
		return nil, err
	}
	var clients []*http.Client
	for proxy := range strings.FieldsSeq(string(list)) {
		clients = append(clients, c.client(func(*http.Request) (*url.URL, error) { return url.Parse(proxy) }))
	}
	return clients, nil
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

// fetchWithRetries reports whether the page of a request has arrived.
func fetchWithRetries(send sender, r *http.Request) bool {
	for range yieldAttempts {
		if served, right := fetchOnce(send, r); served {
			return right
		}
	}
	return false
}

// fetchOnce reports whether a request has got a whole page with status 200, and whether that is the page of its URL.
func fetchOnce(send sender, r *http.Request) (served, right bool) {
	response, err := send(r)
	if err != nil {
		return false, false
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	return err == nil && response.StatusCode == http.StatusOK, strings.HasPrefix(string(text), "page "+r.URL.RequestURI()+";")
}
