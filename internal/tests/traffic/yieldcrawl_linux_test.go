package traffic

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// yieldCrawl is one run of a crawler, with a site and proxies of its own.
type yieldCrawl struct {
	crawler yieldCrawler
	site    *limitedSite
	job     yieldJob

	// The other fields may be read once done is closed.
	done           chan struct{}
	stdout, stderr bytes.Buffer
	took           time.Duration
	err            error
}

// startYieldCrawl starts a crawl, which is killed after a time limit.
func startYieldCrawl(t testing.TB, l limiter, crawler yieldCrawler, requests []yieldRequest, limit time.Duration) *yieldCrawl {
	c := &yieldCrawl{crawler: crawler, site: startLimitedSite(t, l), done: make(chan struct{})}
	c.job = yieldJob{
		Requests: requests, Workers: yieldWorkers, Retries: crawler.retries, AutoThrottle: crawler.autoThrottle,
		Delay: l.delay, BadURLs: l.badURLs,
	}
	if !crawler.fleet {
		c.job.Proxies = c.site.proxies
	}
	description, err := json.Marshal(c.job)
	testenv.Check(t, err)
	c.site.write("job.json", string(description))

	go c.run(t.Context(), limit)
	t.Cleanup(func() { <-c.done })
	return c
}

func (c *yieldCrawl) run(ctx context.Context, limit time.Duration) {
	defer close(c.done)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	process := exec.CommandContext(ctx, c.crawler.command[0], c.crawler.command[1:]...)
	process.Dir = c.site.dir
	process.Env = append([]string{"HOME=" + c.site.dir, "PATH=/usr/bin:/bin"}, c.crawler.env...)
	process.Stdout = &c.stdout
	process.Stderr = &c.stderr
	process.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	process.Cancel = func() error { return syscall.Kill(-process.Process.Pid, syscall.SIGKILL) }
	process.WaitDelay = time.Second

	began := time.Now()
	if err := process.Run(); ctx.Err() == nil {
		c.err = err
	}
	c.took = min(time.Since(began), limit)
}

func (c *yieldCrawl) String() string { return fmt.Sprintf("%s: %s", c.site.name, c.crawler.name) }

func (c *yieldCrawl) ended() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// finish waits for the crawl, stops its site, and returns its counts. The crawl must have got
// pages, and the site must have logged them.
func (c *yieldCrawl) finish(t testing.TB) yieldCounts {
	<-c.done
	defer c.site.stopServer()
	arrived, missing := c.job.count(c.stdout.String())
	if c.err != nil || arrived == 0 {
		t.Errorf("%s has got %d pages, and the error %v\n%s", c, arrived, c.err, &c.stderr)
	}

	poll.Until(t, "the site has logged the pages", func() bool {
		served, _ := c.site.logged()
		return served >= arrived
	})
	_, refusals := c.site.logged()
	return yieldCounts{missing, int(c.took.Round(time.Second).Seconds()), refusals, c.site.jail.bans()}
}
