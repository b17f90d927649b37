package traffic

import (
	"bufio"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// The manual states the memory of a request whose client stops reading, and how many of them the shipped memory limit holds.
// HTTP/2 on both sides is the worst case: elsewhere the kernel holds what is not read.
func TestStalledDownloads(t *testing.T) {
	const slack = 32 << 20 // the heap may always grow to that
	program := world.Build(t)
	for name, c := range map[string]struct {
		flags      []string
		each, held int
	}{
		"without a rule":          {nil, 6 << 20 / 10, 700},
		"with a text to look for": {[]string{"--rule", "*,blockedText=captcha"}, 9 << 20 / 10, 450},
	} {
		t.Run(name, func(t *testing.T) {
			downloads := 60
			if *broadHosts > 0 {
				downloads = c.held
			}
			var sent atomic.Int32
			w := startWeb(t, program, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "text/html")
				var err error
				for parts, part := 0, make([]byte, 16<<10); err == nil; parts++ {
					if _, err = w.Write(part); parts == 18 { // the windows of gateway and client are about full
						sent.Add(1)
					}
				}
			}, append(c.flags, "--gateway-max-connections=1000")...)
			before, client := w.peakMemory(), &http.Client{Transport: w.transport(true)}
			var all sync.WaitGroup
			for worker := range 10 {
				all.Go(func() {
					for n := worker; n < downloads; n += 10 {
						resp, err := client.Get(fmt.Sprintf("https://h2-%d.test/", n))
						if err != nil || resp.StatusCode != http.StatusOK {
							t.Errorf("download %d: %v, %v", n, resp, err)
							return
						}
						t.Cleanup(func() { resp.Body.Close() })
					}
				})
			}
			all.Wait()
			poll.Until(t, "all downloads stall", func() bool { return t.Failed() || int(sent.Load()) >= downloads })
			peak := w.peakMemory()
			t.Logf("%d MiB, %d KiB for each", peak>>20, (peak-before)/downloads>>10)
			if peak > min(before+slack+downloads*c.each, shippedMemory) {
				t.Errorf("%d downloads have raised the memory from %d to %d MiB", downloads, before>>20, peak>>20)
			}
		})
	}
}

// The manual states 33 KiB and two files for an idle tunnel.
func TestIdleTunnels(t *testing.T) {
	const tunnels, each, slack = 900, 33 << 10, 16 << 20
	w := startWeb(t, world.Build(t), nil, "--gateway-max-connections=1000")
	files := func() int {
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", w.PID()))
		testenv.Check(t, err)
		return len(open)
	}
	memory, before := w.peakMemory(), files()
	for range tunnels {
		c, err := net.Dial("tcp", w.Gateway)
		testenv.Check(t, err)
		defer c.Close()
		io.WriteString(c, "CONNECT echo.test:7 HTTP/1.1\r\nHost: echo.test\r\n\r\nnot TLS.")
		_, err = bufio.NewReader(c).ReadString('.')
		testenv.Check(t, err)
	}
	memory, opened := w.peakMemory()-memory, files()-before
	t.Logf("%d KiB for each", memory/tunnels>>10)
	if memory > tunnels*each+slack || (opened+tunnels/20)/(tunnels/10) != 20 { // probes have some, too
		t.Errorf("%d tunnels take %d MiB and %d files", tunnels, memory>>20, opened)
	}
}

var sessionNames = flag.Int("sessions", 0, "`N` pages are fetched, each under a session name of its own")

// The manual states that any number of session names stays within the shipped memory limit, and bounds the lease file.
func TestNewSessionForEachPage(t *testing.T) {
	if *sessionNames == 0 {
		t.Skip("the bounds show only after many minutes: make slow-sessions")
	}
	const mostFile = 128 << 20
	dir := t.TempDir()
	w := startWeb(t, world.Build(t), func(http.ResponseWriter, *http.Request) {},
		"--state", dir+"/state.db", "--leases", dir+"/leases.db", "--proxies-max-leases", "10000")
	client := &http.Client{Timeout: poll.Patience, Transport: &http.Transport{
		Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: w.Gateway}), MaxIdleConnsPerHost: 32,
	}}
	defer client.CloseIdleConnections()
	var next atomic.Int64
	var workers sync.WaitGroup
	for range 32 {
		workers.Go(func() {
			for n := next.Add(1); n <= int64(*sessionNames) && !t.Failed(); n = next.Add(1) {
				r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://shop.test/", nil)
				r.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "session=%036d:x", n)))
				resp, err := client.Do(r)
				if err != nil {
					t.Errorf("name %d: %v", n, err)
					return
				}
				if resp.Body.Close(); resp.StatusCode != http.StatusOK {
					t.Errorf("name %d: %s", n, resp.Status)
				}
			}
		})
	}
	workers.Wait()
	file, err := os.Stat(dir + "/leases.db")
	testenv.Check(t, err)
	memory := w.peakMemory()
	t.Logf("%d names: %.0f s of CPU, %d MiB of memory, and a lease file of %d MiB",
		*sessionNames, w.Metric("process_cpu_seconds_total"), memory>>20, file.Size()>>20)
	if memory > shippedMemory || file.Size() > mostFile {
		t.Error("that is more than the manual states")
	}
}
