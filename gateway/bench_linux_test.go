package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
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

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

const (
	subjectVariable = "GATEWAY_BENCH_SUBJECT" // "KIND LISTEN ORIGIN" makes the test binary a subject
	benchClients    = 8
	benchRuns       = 5
)

func TestMain(m *testing.M) {
	if args := strings.Fields(os.Getenv(subjectVariable)); len(args) == 3 {
		panic(serveSubject(args[0], must(net.Listen("tcp", args[1])), args[2]))
	}
	m.Run()
}

func serveSubject(kind string, l net.Listener, origin string) error {
	if kind == "relay" {
		return http.Serve(l, http.HandlerFunc(bareRelay))
	}
	f := &fixture{store: &recording.Store{Memory: must(lease.NewMemory(lease.Config{}))}}
	for name := range strings.FieldsSeq("a b c d") {
		f.declare(name, origin, func(c *lease.Candidate) { c.MaxLeases = 10_000 })
	}
	tokens := []secret.Text{secret.New(token)}
	return must(gateway.New(gateway.Config{Store: f.store.Memory, Ports: []gateway.Port{{Listener: l}},
		AllowedDestinations: []string{origin}, Tokens: func() []secret.Text { return tokens }})).Run(context.Background())
}

// bareRelay is the least that serves CONNECT: no login, no lease, no next proxy and no timeout.
func bareRelay(w http.ResponseWriter, r *http.Request) {
	far := must(net.Dial("tcp", r.Host))
	defer far.Close()
	near, _, _ := http.NewResponseController(w).Hijack()
	defer near.Close()
	io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { io.Copy(far, near); far.(*net.TCPConn).CloseWrite() }()
	io.Copy(near, far)
}

// startOrigin serves /N with N bytes. It also accepts CONNECT, and so is the gateway's proxy, too.
func startOrigin(b *testing.B) string {
	l, zeros := must(net.Listen("tcp", "127.0.0.1:0")), make([]byte, 64<<20)
	b.Cleanup(func() { l.Close() })
	serve := func(c net.Conn) {
		defer c.Close()
		for in := bufio.NewReader(c); ; {
			r, err := http.ReadRequest(in)
			if err != nil {
				return
			}
			size, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Path, "/"))
			(&net.Buffers{fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", size), zeros[:size]}).WriteTo(c)
		}
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serve(c)
		}
	}()
	return l.Addr().String()
}

// subject is a proxy in a process of its own.
type subject struct {
	address, origin string
	pid             int
}

const squidConfig = `http_port %s
http_access allow all
cache deny all
access_log none
cache_log /dev/null
pid_filename none
pinger_enable off
visible_hostname localhost
max_filedescriptors %d
`

func openFileLimit() int {
	var limit syscall.Rlimit
	syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(min(limit.Max, 1<<16))
}

// startSubject starts "gateway", "relay" or "squid".
func startSubject(b *testing.B, kind, origin string) subject {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	l.Close()
	address := l.Addr().String()
	cmd := exec.Command(os.Args[0])
	if kind == "squid" {
		file := filepath.Join(b.TempDir(), "squid.conf")
		os.WriteFile(file, fmt.Appendf(nil, squidConfig, address, openFileLimit()), 0o644)
		cmd = exec.Command(testenv.Installed(b, "/usr/sbin/squid", "squid"), "-N", "-n", "bench", "-f", file)
	}
	cmd.Env = []string{subjectVariable + "=" + kind + " " + address + " " + origin}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	poll.Listening(b, address)
	return subject{address, origin, cmd.Process.Pid}
}

// usage returns the seconds of CPU time and the bytes of resident memory.
func (s subject) usage() (cpu, memory float64) {
	fields := strings.Fields(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.pid)))))
	field := func(i int) float64 { return must(strconv.ParseFloat(fields[i], 64)) }
	return (field(13) + field(14)) / 100, field(23) * float64(os.Getpagesize())
}

// fetch downloads size bytes through a new tunnel, which it leaves open.
func (s subject) fetch(size int) net.Conn {
	c := must(net.Dial("tcp", s.address))
	in := bufio.NewReaderSize(c, min(size, 256<<10))
	exchange := func(request string) {
		io.WriteString(c, head("bench", request))
		if resp := must(http.ReadResponse(in, nil)); resp.StatusCode != http.StatusOK {
			panic(resp.Status)
		}
	}
	exchange("CONNECT " + s.origin)
	exchange(fmt.Sprintf("GET http://%s/%d", s.origin, size))
	must(in.Discard(size))
	return c
}

func medianRatio(a, b []float64) float64 {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}

// BenchmarkThroughput reports CPU time and speed of large downloads as ratios to the relay's: medians of alternating runs.
// "make bench-gateway" measures small pages, where leases dominate.
func BenchmarkThroughput(b *testing.B) {
	const size, each = 64 << 20, 4
	origin, kinds := startOrigin(b), []string{"relay", "gateway", "squid"}
	var subjects []subject
	for _, kind := range kinds {
		subjects = append(subjects, startSubject(b, kind, origin))
	}
	cpu, wall := make([][]float64, len(kinds)), make([][]float64, len(kinds))
	for range benchRuns * b.N {
		for i, s := range subjects {
			before, _ := s.usage()
			begin := time.Now()
			var clients sync.WaitGroup
			for range benchClients {
				clients.Go(func() {
					for range each {
						s.fetch(size).Close()
					}
				})
			}
			clients.Wait()
			after, _ := s.usage()
			cpu[i], wall[i] = append(cpu[i], after-before), append(wall[i], time.Since(begin).Seconds())
		}
	}
	b.ReportMetric(0, "ns/op")
	for i := 1; i < len(kinds); i++ {
		b.ReportMetric(medianRatio(cpu[i], cpu[0]), kinds[i]+"-cpu/"+kinds[0])
		b.ReportMetric(medianRatio(wall[0], wall[i]), kinds[i]+"-speed/"+kinds[0])
	}
}

// BenchmarkIdleTunnels reports memory and files for each of 10,000 idle tunnels, or of as many as the open-file limit allows.
func BenchmarkIdleTunnels(b *testing.B) {
	for kind, files := range map[string]int{"gateway": 2, "squid": 2, "relay": 6} {
		b.Run(kind, func(b *testing.B) {
			s, n := startSubject(b, kind, startOrigin(b)), min(10_000, (openFileLimit()-400)/files)
			_, before := s.usage()
			for range n {
				defer s.fetch(100).Close()
			}
			_, after := s.usage()
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(n), "tunnels")
			b.ReportMetric((after-before)/1024/float64(n), "KiB/tunnel")
			if open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.pid)); err == nil {
				b.ReportMetric(float64(len(open))/float64(n), "files/tunnel")
			}
		})
	}
}
