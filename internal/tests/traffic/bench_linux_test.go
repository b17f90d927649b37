package traffic

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/network/authority"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

const (
	upstreamCount = 20
	runs          = 5
	runLength     = 1500 * time.Millisecond
	distance      = 50 * time.Millisecond
)

// BenchmarkGateway compares the gateway of "proxyfleet run --proxies" with HAProxy and a bare Go relay, as medians of alternating
// runs. Those two only relay TCP, so they do not rotate within a connection. For inspected pages, the floor takes the place of
// the relay. A lost page fails the benchmark.
func BenchmarkGateway(b *testing.B) {
	program := world.Build(b)
	for _, l := range []load{
		{name: "tunnels", fresh: true, clients: 8},
		{name: "tunnels", fresh: true, clients: 500, rtt: distance},
		{name: "plain", clients: 8},
		{name: "plain", clients: 32, rtt: distance},
		{name: "inspected", secure: true, clients: 16},
		{name: "inspected", secure: true, fresh: true, clients: 32, rtt: distance},
	} {
		b.Run(fmt.Sprintf("%s,clients=%d,rtt=%v", l.name, l.clients, l.rtt), func(b *testing.B) {
			subjects := startSubjects(b, program, l)
			for range runs * b.N {
				for _, s := range subjects {
					s.measure(b, l)
				}
			}
			b.ReportMetric(0, "ns/op")
			for _, s := range subjects {
				b.Logf("%-8s %6.0f pages/s, p50 %6.1f ms, p99 %6.1f ms, %4.0f µs of CPU a page",
					s.name, median(s.rate), 1e3*median(s.p50), 1e3*median(s.p99), 1e6*median(s.cpu))
			}
			for _, s := range subjects[1:] {
				b.ReportMetric(median(s.rate)/median(subjects[0].rate), s.name+"/haproxy")
				if !l.fresh && l.rtt > 0 {
					b.ReportMetric(median(s.p50)/l.rtt.Seconds(), s.name+"-round-trips")
				}
			}
			b.ReportMetric(median(subjects[2].cpu)/median(subjects[1].cpu), "gateway/"+subjects[1].name+"-CPU")
		})
	}
	b.Run("posts", func(b *testing.B) { benchmarkPosts(b, program) })
	b.Run("downloads", func(b *testing.B) { benchmarkDownloads(b, program) })
	b.Run("reuse", func(b *testing.B) { benchmarkReuse(b, program) })
}

// benchmarkPosts compares the time of one client with keep-alive at a new gateway, first connections included, with its time at one
// proxy of its own. HAProxy gives it that.
func benchmarkPosts(b *testing.B, program world.Program) {
	const posts, most = 500, 1.25
	l := load{secure: true, post: true, rtt: distance}
	seconds := func(s *subject) float64 {
		c := client{load: l, proxy: s.address}
		defer c.close()
		began := time.Now()
		for range posts {
			if err := c.fetch(); err != nil {
				b.Errorf("%s: %v", s.name, err)
				break
			}
		}
		return time.Since(began).Seconds()
	}
	var ratios []float64
	for range 3 * b.N {
		subjects := startSubjects(b, program, l)
		own := make(chan float64)
		go func() { own <- seconds(subjects[0]) }()
		rotated := seconds(subjects[2])
		ratios = append(ratios, rotated/<-own)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(ratios), "time/own-proxy")
	if median(ratios) > most {
		b.Errorf("POSTs take %.2f times as long as with one proxy, want at most %v", ratios, most)
	}
}

type load struct {
	name    string
	fresh   bool // each page has a tunnel of its own
	secure  bool // pages are HTTPS, and the gateway inspects them
	post    bool // secure pages are asked for with a body
	clients int
	hosts   int           // among which the secure clients are divided; defaults to 1
	rtt     time.Duration // between subject and proxies
}

// subject is a process that rotates over proxies.
type subject struct {
	name, address       string
	pid                 int
	rate, p50, p99, cpu []float64 // of each run; times are seconds
}

const haproxyConfig = `global
 maxconn 2000
listen proxies
 bind %s
 mode tcp
 balance roundrobin
 timeout connect 5s
 timeout client 30s
 timeout server 30s
`

// startSubjects starts proxies, and the subjects in front of them. HAProxy is the first.
func startSubjects(b *testing.B, program world.Program, l load) []*subject {
	w := world.New(b)
	free := func() string { return fmt.Sprint("127.0.0.1:", testenv.ReservePort(b)) }
	haproxy, relay := &subject{name: "haproxy", address: free()}, &subject{name: "relay", address: free()}
	upstreams, config := make([]string, upstreamCount), fmt.Appendf(nil, haproxyConfig, haproxy.address)
	for i := range upstreams {
		upstreams[i] = free()
		config = fmt.Appendf(config, " server s%d %s\n", i, upstreams[i])
	}
	ca := filepath.Join(b.TempDir(), "ca.key")
	testenv.Check(b, authority.Create(ca))
	role, flags := []string{"relay"}, []string{"--proxies", w.Write("proxies.txt", strings.Join(upstreams, "\n")), "--proxies-probe-url", world.ProbeURL}
	if l.secure {
		relay.name, role, flags = "floor", []string{"floor", ca}, append(flags, "--gateway-inspect", "*", "--gateway-site-ca-file", ca)
	}
	start(b, upstreams[upstreamCount-1], os.Args[0], append([]string{"upstream", ca, l.rtt.String()}, upstreams...)...)
	haproxy.pid = start(b, haproxy.address, testenv.Installed(b, "haproxy", "haproxy"), "-db", "-f", w.Write("haproxy.cfg", string(config)))
	relay.pid = start(b, relay.address, os.Args[0], slices.Concat(role, []string{relay.address}, upstreams)...)
	f := w.StartFleet(program, flags...)
	f.AwaitReady(upstreamCount)
	return []*subject{haproxy, relay, {name: "gateway", address: f.Gateway, pid: f.PID()}}
}

// start runs a command, and returns its process ID when it listens at an address.
func start(b testing.TB, address, name string, args ...string) int {
	cmd := exec.CommandContext(b.Context(), name, args...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	testenv.Check(b, cmd.Start())
	b.Cleanup(func() { cmd.Wait() })
	poll.Until(b, name+" listens", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	return cmd.Process.Pid
}

// measure adds one run.
func (s *subject) measure(b *testing.B, l load) {
	var all sync.WaitGroup
	byClient, cpu, begin := make([][]float64, l.clients), s.cpuSeconds(b), time.Now()
	for i := range byClient {
		all.Go(func() {
			c := client{load: l, proxy: s.address, number: i}
			defer c.close()
			for sent := time.Now(); sent.Sub(begin) < runLength; sent = time.Now() {
				if err := c.fetch(); err != nil {
					b.Errorf("%s: %v", s.name, err)
					return
				}
				byClient[i] = append(byClient[i], time.Since(sent).Seconds())
			}
		})
	}
	if all.Wait(); b.Failed() {
		b.FailNow()
	}
	times := slices.Concat(byClient...)
	s.rate = append(s.rate, float64(len(times))/time.Since(begin).Seconds())
	s.cpu = append(s.cpu, (s.cpuSeconds(b)-cpu)/float64(len(times)))
	s.p50, s.p99 = append(s.p50, median(times)), append(s.p99, percentile(times, 99))
}

func (s *subject) cpuSeconds(b *testing.B) float64 {
	const ticksPerSecond = 100
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.pid))
	testenv.Check(b, err)
	fields := strings.Fields(string(stat))
	user, _ := strconv.ParseFloat(fields[13], 64)
	system, _ := strconv.ParseFloat(fields[14], 64)
	return (user + system) / ticksPerSecond
}

func percentile(values []float64, p int) float64 {
	return slices.Sorted(slices.Values(values))[len(values)*p/100]
}

func median(values []float64) float64 { return percentile(values, 50) }
