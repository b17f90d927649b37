//go:build unix

package command

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// shellLoop runs curl again and again with one cache. Each page is the number of its proxy.
type shellLoop struct {
	*testing.T
	list, entries    string
	probes, refusals atomic.Int32
	stderr           string
	down, slow       atomic.Bool // all proxies but the first
}

func newShellLoop(t *testing.T, proxies, banned int) *shellLoop {
	testenv.Long(t)
	testenv.Installed(t, "curl", "curl")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	l := &shellLoop{T: t, list: filepath.Join(t.TempDir(), "proxies.txt")}
	for i := range proxies {
		p := mocknet.Loopback(t).StartProxy(mocknet.ProxyConfig{Intercept: func(w http.ResponseWriter, r *http.Request) bool {
			if i > 0 && l.slow.Load() {
				<-time.After(time.Second)
			}
			switch {
			case i > 0 && l.down.Load():
				w.WriteHeader(http.StatusProxyAuthRequired)
			case r.Host == "probe.test":
				l.probes.Add(1)
			case i < banned:
				l.refusals.Add(1)
				w.WriteHeader(http.StatusForbidden)
			}
			fmt.Fprint(w, i)
			return true
		}})
		l.entries += p.Address() + ":user:hunter2\n"
	}
	replaceFile(t, l.list, l.entries)
	return l
}

func (l *shellLoop) run(wantCode int, flags ...string) string {
	l.Helper()
	var stdout, stderr double.Log
	args := slices.Concat([]string{"run", "--proxies", l.list, "--proxies-probe-url", "http://probe.test/"}, flags, []string{"--", "curl", "-fsS", "http://shop.test/page"})
	if code := (Program{}).Run(l.Context(), args, &stdout, &stderr); code != wantCode {
		l.Fatalf("exit code %d:\n%s", code, &stderr)
	}
	l.stderr = stderr.String()
	return stdout.String()
}

func (l *shellLoop) cacheFile(pattern string) string {
	dir, err := os.UserCacheDir()
	testenv.Check(l, err)
	files, _ := filepath.Glob(filepath.Join(dir, "proxyfleet", pattern))
	if len(files) != 1 {
		l.Fatalf("the cache has %v", files)
	}
	return files[0]
}

func TestLoopProbesItsListOnlyAfterAChange(t *testing.T) {
	const proxies = 12
	l := newShellLoop(t, proxies, 0)
	expect := func(what string, all bool, flags ...string) {
		l.run(0, flags...)
		if probes := l.probes.Swap(0); (probes >= proxies) != all {
			t.Errorf("%s: %d probes", what, probes)
		}
	}
	expect("the first run", true)
	expect("the second run", false)
	replaceFile(t, l.list, strings.Replace(l.entries, "hunter2", "hunter3", 1))
	expect("an edited password", true)
	replaceFile(t, l.cacheFile("*.json"), "damaged")
	expect("a damaged cache", true)
	expect("the run after that", false)
	testenv.Check(t, os.Remove(l.cacheFile("*.db")))
	expect("a deleted lease file", true)
	expect("another probe URL", true, "--proxies-probe-url", "http://probe.test/other")
}

func TestLoopMeetsEachBanOnce(t *testing.T) {
	l := newShellLoop(t, 4, 2)
	for range 10 {
		l.run(0)
	}
	if n := l.refusals.Load(); n > 2 {
		t.Errorf("%d refusals", n)
	}
}

func TestLoopGivesEachSessionItsOwnAddress(t *testing.T) {
	l, used := newShellLoop(t, 10, 0), map[string]bool{}
	for i := range 10 {
		used[l.run(0, "--gateway-user", "session="+strconv.Itoa(i))] = true
	}
	if len(used) != 10 {
		t.Errorf("ten sessions use %v", used)
	}
}

func TestLoopKeepsARateForAClientThatDoesNotWait(t *testing.T) {
	l, began := newShellLoop(t, 2, 0), time.Now()
	for range 2 {
		l.run(0, "--rule", "shop.test,rate=0.5", "--gateway-user", "wait=0s")
	}
	if took := time.Since(began); took < 2*time.Second {
		t.Errorf("two pages take %v", took)
	}
}

func TestLoopNeedsAStateToOutlastItsListURL(t *testing.T) {
	l, network := newShellLoop(t, 1, 0), mocknet.Loopback(t)
	var down atomic.Bool
	vendor := network.Listen(mocknet.AnyPort)
	network.Serve(vendor, func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		fmt.Fprint(w, l.entries)
	})
	l.list = "http://" + vendor.Addr().String()
	state := filepath.Join(t.TempDir(), "fleet.db")
	l.run(0, "--proxies-allow-internal")
	l.run(0, "--proxies-allow-internal", "--state", state)
	down.Store(true)
	l.run(1, "--proxies-allow-internal")
	if !strings.Contains(l.stderr, "--state") {
		t.Errorf("the error has no remedy:\n%s", l.stderr)
	}
	l.run(0, "--proxies-allow-internal", "--state", state)
}

// A late list that is still being added must not pass for one that hangs.
func TestLoopKeepsTheVerdictsOfASlowList(t *testing.T) {
	const proxies = 300 // so many that a census sees a part of them
	l, network := newShellLoop(t, 1, 0), mocknet.Loopback(t)
	vendor := network.Listen(mocknet.AnyPort)
	network.Serve(vendor, func(w http.ResponseWriter, _ *http.Request) {
		<-time.After(listPatience)
		for i := range proxies {
			fmt.Fprint(w, strings.Replace(l.entries, "user", fmt.Sprint("user", i), 1))
		}
	})
	l.list = "http://" + vendor.Addr().String()

	// On a busy machine, a run ends before it has probed all proxies.
	poll.Until(t, "a verdict for each proxy", func() bool {
		l.run(0, "--proxies-allow-internal")
		cached, err := os.ReadFile(l.cacheFile("*.json"))
		testenv.Check(t, err)
		return strings.Count(string(cached), `"healthy":true`) == proxies
	})

	l.probes.Store(0)
	for range 3 {
		l.run(0, "--proxies-allow-internal")
	}
	if got := l.probes.Load(); got > 30 {
		t.Errorf("three runs send %d probes, want at most 30", got)
	}
}

func TestLoopStartsBesideAListThatHangs(t *testing.T) {
	l, network := newShellLoop(t, 1, 0), mocknet.Loopback(t)
	var abandoned atomic.Bool
	vendor := network.Listen(mocknet.AnyPort)
	network.Serve(vendor, func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		abandoned.Store(abandoned.Load() || l.probes.Load() == 0)
	})
	l.run(0, "--proxies", "http://"+vendor.Addr().String())
	if abandoned.Load() {
		t.Error("the probes have waited for the timeout of the download")
	}
}

func TestLoopWaitsForProxiesThatHaveRecovered(t *testing.T) {
	l := newShellLoop(t, 3, 0)
	l.down.Store(true)
	first := l.run(0, "--gateway-user", "session=a")
	l.down.Store(false)
	l.slow.Store(true)
	if l.run(0, "--gateway-user", "session=b") == first {
		t.Errorf("two sessions share an address:\n%s", l.stderr)
	}
}
