package traffic

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/network/authority"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

var broadHosts = flag.Int("hosts", 0, "`N` hosts are crawled at the shipped limits, and the times are compared")

// The limits of the shipped manifests.
const shippedConnections, shippedMemory = 2048, 512 << 20

// web is a fleet that inspects everything, in front of any number of hosts below .test. Those that begin with h2 speak HTTP/2.
type web struct {
	*world.Fleet
	t     *testing.T
	roots *x509.CertPool
}

func startWeb(t *testing.T, program world.Program, site http.HandlerFunc, flags ...string) web {
	w, network, file := world.New(t), mocknet.Loopback(t), t.TempDir()+"/ca.key"
	testenv.Check(t, authority.Create(file))
	ca, err := tls.LoadX509KeyPair(file, file)
	testenv.Check(t, err)
	issuer, err := authority.New(ca)
	testenv.Check(t, err)
	certificate, err := issuer.Certificate("*.test")
	testenv.Check(t, err)
	old := &tls.Config{Certificates: []tls.Certificate{*certificate}, CurvePreferences: []tls.CurveID{tls.X25519}}
	modern := old.Clone()
	modern.NextProtos = []string{"h2"}
	settings := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if strings.HasPrefix(hello.ServerName, "h2") {
			return modern, nil
		}
		return old, nil
	}}
	front := network.Front(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.String() == world.ProbeURL {
			w.WriteHeader(http.StatusNoContent)
		} else {
			site(w, r)
		}
	}, func() *tls.Config { return settings })
	var list strings.Builder
	for range 10 {
		l := network.Listen(mocknet.AnyPort)
		network.Serve(l, front)
		fmt.Fprintln(&list, l.Addr())
	}
	f := w.StartFleet(program, append(flags, "--proxies", w.Write("proxies.txt", list.String()), "--proxies-probe-url", world.ProbeURL,
		"--gateway-inspect", "*", "--gateway-inspect-cert-file", file, "--gateway-inspect-key-file", file,
		"--gateway-site-ca-file", w.Write("roots.pem", authority.PEM(ca.Certificate...)))...)
	f.AwaitReady(10)
	roots := x509.NewCertPool()
	roots.AddCert(ca.Leaf)
	return web{f, t, roots}
}

// transport returns one that keeps its connections for as long as the gateway lets it.
func (w web) transport(http2 bool) *http.Transport {
	transport := &http.Transport{
		Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: w.Gateway}), TLSClientConfig: &tls.Config{RootCAs: w.roots}, ForceAttemptHTTP2: http2,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
	}
	w.t.Cleanup(transport.CloseIdleConnections)
	return transport
}

// peakMemory returns the most resident bytes that the process has had.
func (w web) peakMemory() int { return memoryOf(w.t, w.PID(), "VmHWM") }

// memoryOf returns a field of /proc/PID/status in bytes.
func memoryOf(t testing.TB, pid int, field string) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	testenv.Check(t, err)
	_, rest, _ := strings.Cut(string(status), field+":")
	var kib int
	_, err = fmt.Sscan(rest, &kib)
	testenv.Check(t, err)
	return kib << 10
}

// crawl gets one page of each host, of every second one with HTTP/2 if mixed is set. A page fails if it waits for as long as the
// gateway keeps an idle connection.
func (w web) crawl(hosts int, mixed bool) time.Duration {
	clients := map[int]*http.Client{
		1: {Transport: w.transport(false), Timeout: 50 * time.Second},
		2: {Transport: w.transport(true), Timeout: 50 * time.Second},
	}
	var next atomic.Int32
	var workers sync.WaitGroup
	began := time.Now()
	for range 32 {
		workers.Go(func() {
			for n := int(next.Add(1)); n <= hosts && !w.t.Failed(); n = int(next.Add(1)) {
				version := 1
				if mixed {
					version += n % 2
				}
				host := fmt.Sprintf("h%d-%d.test", version, n)
				resp, err := clients[version].Get("https://" + host + "/")
				if err != nil {
					w.t.Error(err)
					return
				}
				page, err := io.ReadAll(resp.Body)
				resp.Body.Close()
				if want := fmt.Sprint(host, version); err != nil || resp.ProtoMajor != version || !strings.HasPrefix(string(page), want) {
					w.t.Errorf("%s: %s, %.200q, %v", host, resp.Proto, page, err)
				}
			}
		})
	}
	workers.Wait()
	return time.Since(began)
}

func TestBroadCrawl(t *testing.T) {
	program, filler := world.Build(t), strings.Repeat("<p>text</p>", 1500)
	run := func(hosts, limit int, mixed bool) (took time.Duration) {
		t.Run(fmt.Sprint("mixed=", mixed), func(t *testing.T) {
			w := startWeb(t, program, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "text/html")
				fmt.Fprint(w, r.Host, r.ProtoMajor, filler)
			}, fmt.Sprint("--gateway-max-connections=", limit))
			took = w.crawl(hosts, mixed)
			memory := w.peakMemory()
			t.Logf("%d hosts: %v, %.1f s of CPU, %d MiB", hosts, took.Round(time.Second/10), w.Metric("process_cpu_seconds_total"), memory>>20)
			if memory > shippedMemory {
				t.Errorf("the fleet has taken %d MiB", memory>>20)
			}
		})
		return took
	}
	if *broadHosts == 0 {
		run(300, 64, true)
		return
	}
	alone, mixed := run(*broadHosts, shippedConnections, false), run(*broadHosts, shippedConnections, true)
	if ratio := mixed.Seconds() / alone.Seconds(); ratio > 1.3 {
		t.Errorf("with HTTP/2 the crawl takes %.2f times as long", ratio)
	}
}
