package traffic

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/network/authority"
	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// A page takes serverTime at the site, and proxyDelay on its way back.
const serverTime, proxyDelay = 300 * time.Millisecond, 200 * time.Millisecond

const nginxConfig = `daemon off; master_process off; pid nginx.pid; error_log stderr crit; events {}
http {
  client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
  log_format status $status; access_log status.log status;
  limit_conn_zone $binary_remote_addr zone=address:1m;
  split_clients $request_id $unlucky { 50%% 1; * 0; }
  upstream pages { server %s; keepalive 64; }
  server {
    listen %s ssl http2; ssl_certificate site.pem; ssl_certificate_key site.pem; ssl_protocols TLSv1.3;
    location / { %s proxy_pass http://pages; proxy_http_version 1.1; proxy_set_header Connection ""; }
  }
}
`

// banWave denies all but the first three addresses once the backend has made the file "banned".
const banWave = `set $ban ""; if (-f %q) { set $ban $remote_addr; } if ($ban ~ "^127[.]23[.]([4-9]|1.)[.]") { return 403; }`

// pagesBeforeBans take about half a minute.
const pagesBeforeBans = 500

const apacheModules = "/usr/lib/apache2/modules"

const apacheConfig = `ServerName shop.test
ProxyPass / http://%s/
Listen %s
PidFile apache.pid
DefaultRuntimeDir .
ErrorLog error.log
CustomLog status.log %%>s
User #65534
Group #65534
ThreadsPerChild 64
MaxRequestWorkers 64
SSLEngine on
SSLCertificateFile site.pem
DOSLogDir %s
DOSPageCount 2
DOSPageInterval 1
DOSSiteCount 5
DOSSiteInterval 1
DOSBlockingPeriod 10
`

// limiter is a web server with a limit, and the size of a crawl that reaches it.
type limiter struct {
	name             string
	workers, proxies int
	start            func(*limitedSite)
	// delay is the shortest time between the requests of one address that the limit accepts, with a margin for jitter.
	delay time.Duration
	// badURLs matches the paths that always fail, if there are any.
	badURLs *regexp.Regexp
}

// noLimit names the one site that refuses nothing.
const noLimit = "no limit"

// limiters returns the rows of the table, after it has checked that their programs are installed.
func limiters(t testing.TB) []limiter {
	testenv.Installed(t, "nginx", "nginx")
	testenv.Installed(t, "apache2", "apache2-bin")
	if _, err := os.Stat(apacheModules + "/mod_evasive20.so"); err != nil {
		testenv.Unavailable(t, fmt.Errorf("install the package libapache2-mod-evasive to run this test: %w", err))
	}
	testenv.Installed(t, "node", "nodejs")
	script := filepath.Join(npmInstall(t, "testdata/express"), "yield.js")
	nginx := func(limit string) func(*limitedSite) { return func(s *limitedSite) { s.startNginx(limit) } }
	badURLs := regexp.MustCompile(`[13579][789].$`)
	return []limiter{
		{name: noLimit, workers: 8, proxies: 12, start: nginx("")},
		{name: "express-rate-limit, 30 requests a minute per IP", workers: 6, proxies: 12, delay: 2020 * time.Millisecond,
			start: func(s *limitedSite) { s.startExpress(script) }},
		{name: "Apache mod_evasive, 5 requests a second per IP", workers: 16, proxies: 3, delay: 210 * time.Millisecond,
			start: (*limitedSite).startApache},
		{name: "nginx, 1 concurrent request per IP", workers: 6, proxies: 3, delay: serverTime + 20*time.Millisecond,
			start: nginx("limit_conn address 1;")},
		{name: "no limit, but 9 of 12 IPs are banned after 500 pages", workers: 8, proxies: 12,
			start: func(s *limitedSite) { s.startNginx(fmt.Sprintf(banWave, s.path("banned"))) }},
		{name: "no limit, but half of the requests get 403 by chance", workers: 8, proxies: 12,
			start: nginx("if ($unlucky) { return 403; }")},
		{name: "no limit, but runs of 30 URLs always get 503", workers: 8, proxies: 12, badURLs: badURLs,
			start: nginx(fmt.Sprintf("if ($uri ~ %q) { return 503; }", badURLs))},
	}
}

// limitedSite is https://shop.test, with proxies that lead only there. Its folder has ca.pem, proxies.txt and status.log.
type limitedSite struct {
	t            testing.TB
	net          *mocknet.Network
	dir, address string
}

func startLimitedSite(t testing.TB, l limiter) *limitedSite {
	s := &limitedSite{t: t, net: mocknet.Loopback(t), dir: t.TempDir(), address: fmt.Sprint("127.0.0.1:", testenv.ReservePort(t))}
	s.certify()
	l.start(s)
	var list strings.Builder
	for i := range l.proxies {
		fmt.Fprintf(&list, "http://%s\n", s.startProxy(fmt.Sprintf("127.23.%d.1", i+1)).Address())
	}
	s.write("proxies.txt", list.String())
	return s
}

func (s *limitedSite) path(name string) string { return filepath.Join(s.dir, name) }

func (s *limitedSite) write(name, text string) {
	testenv.Check(s.t, os.WriteFile(s.path(name), []byte(text), 0o600))
}

func (s *limitedSite) certify() {
	testenv.Check(s.t, authority.Create(s.path("ca.pem")))
	leaf, err := siteTLS(s.path("ca.pem")).GetCertificate(&tls.ClientHelloInfo{ServerName: "shop.test"})
	testenv.Check(s.t, err)
	key, err := x509.MarshalPKCS8PrivateKey(leaf.PrivateKey)
	testenv.Check(s.t, err)
	s.write("site.pem", authority.PEM(leaf.Certificate...)+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
}

func (s *limitedSite) startBackend() net.Addr {
	l := s.net.Listen(mocknet.AnyPort)
	var pages atomic.Int64
	s.net.Serve(l, func(w http.ResponseWriter, r *http.Request) {
		if pages.Add(1) == pagesBeforeBans {
			if err := os.WriteFile(s.path("banned"), nil, 0o600); err != nil {
				s.t.Error(err)
			}
		}
		pause.For(r.Context(), serverTime)
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, "page %s;%s", r.RequestURI, strings.Repeat(" lorem ipsum", 300))
	})
	return l.Addr()
}

func (s *limitedSite) startNginx(limit string) {
	s.write("nginx.conf", fmt.Sprintf(nginxConfig, s.startBackend(), s.address, limit))
	start(s.t, s.address, "nginx", "-p", s.dir, "-e", "stderr", "-c", "nginx.conf")
}

// startApache starts a single process, because mod_evasive counts in each process separately.
func (s *limitedSite) startApache() {
	var config strings.Builder
	for module := range strings.FieldsSeq("mpm_event authz_core ssl proxy proxy_http evasive20") {
		fmt.Fprintf(&config, "LoadModule %[1]s_module %[2]s/mod_%[1]s.so\n", module, apacheModules)
	}
	fmt.Fprintf(&config, apacheConfig, s.startBackend(), s.address, s.dir)
	s.write("apache.conf", config.String())
	start(s.t, s.address, "apache2", "-X", "-d", s.dir, "-f", "apache.conf")
}

func (s *limitedSite) startExpress(script string) {
	_, port, _ := net.SplitHostPort(s.address)
	start(s.t, s.address, "node", script, port, s.path("site.pem"), s.path("status.log"), fmt.Sprint(serverTime.Milliseconds()))
}

// startProxy starts a proxy that answers probes itself.
func (s *limitedSite) startProxy(exit string) *mocknet.Proxy {
	return s.net.StartProxy(mocknet.ProxyConfig{
		Address:   exit + ":0",
		Intercept: func(_ http.ResponseWriter, r *http.Request) bool { return r.Method != http.MethodConnect },
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			pause.For(ctx, proxyDelay)
			c, err := s.net.From(exit)(ctx, network, s.address)
			if err != nil {
				return nil, err
			}
			return delayed(s.t.Context(), c), nil
		},
	})
}

// delayed returns a connection that delivers each byte from c after proxyDelay, without limiting the throughput.
func delayed(ctx context.Context, c net.Conn) net.Conn {
	type chunk struct {
		data []byte
		due  time.Time
	}
	near, far := net.Pipe()
	inFlight := make(chan chunk, 256)
	go func() {
		defer c.Close()
		io.Copy(c, far)
	}()
	go func() {
		defer close(inFlight)
		for {
			data := make([]byte, 8<<10)
			n, err := c.Read(data)
			if err != nil {
				return
			}
			inFlight <- chunk{data[:n], time.Now().Add(proxyDelay)}
		}
	}()
	go func() {
		defer far.Close()
		for next := range inFlight {
			pause.For(ctx, time.Until(next.due))
			far.Write(next.data)
		}
	}()
	return near
}

// logged counts the responses in the server's own log, which also has the refusals that the gateway hides from the crawler.
func (s *limitedSite) logged() (pages, refusals int) {
	log, err := os.ReadFile(s.path("status.log"))
	testenv.Check(s.t, err)
	for status := range strings.FieldsSeq(string(log)) {
		switch status {
		case "200":
			pages++
		case "403", "429", "503":
			refusals++
		}
	}
	return pages, refusals
}
