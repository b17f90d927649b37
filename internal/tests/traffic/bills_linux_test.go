package traffic

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

func TestBills(t *testing.T) {
	program := world.Build(t)
	testenv.Installed(t, "curl", "curl")
	for name, test := range map[string]func(*user){
		"the count is the bill":   testCountIsTheBill,
		"runs share a limit":      testRunsShareALimit,
		"no cache":                testLimitWithoutCache,
		"forbidden sites":         testForbiddenSitesLeaveTheVendorInService,
		"spent zone":              testSpentZone,
		"vendor that signs HTTPS": testVendorThatSignsHTTPS,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := &user{TB: t, world: world.New(t), program: program, home: t.TempDir()}
			u.proxies = []*world.Proxy{u.world.StartProxy(world.ProxyConfig{})}
			u.list = u.world.Write("proxies.txt", u.proxies[0].URL)
			u.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + u.home, "TMPDIR=" + u.home}
			test(u)
		})
	}
}

func billed(proxies ...*world.Proxy) (sum int64) {
	for _, p := range proxies {
		sum += p.Usage().Up + p.Usage().Down
	}
	return sum
}

func testCountIsTheBill(u *user) {
	socks := u.world.StartProxy(world.ProxyConfig{Scheme: "socks5h"})
	f := u.world.StartFleet(u.program, "--proxies", u.world.Write("two.txt", u.proxies[0].URL+"\n"+socks.URL), "--byte-limit", "1GiB/day",
		"--proxies-probe-url", world.ProbeURL, "--exit-url", "http://"+world.Host(3)+"/",
		"--gateway-inspect", world.Host(2), "--gateway-site-ca-file", u.world.Write("ca.pem", u.world.CA))
	f.AwaitReady(2)
	for _, page := range []string{"http://" + world.Host(0), "https://" + world.Host(1), "https://" + world.Host(2)} {
		output, err := exec.CommandContext(u.Context(), "curl", "-fsSk", "-x", f.Gateway, "-H", "Connection: close", page+"/[1-6]").CombinedOutput()
		if err != nil {
			u.Fatalf("%s: %v: %s", page, err, output)
		}
	}
	for _, metrics := range [][]string{
		{`byte_limit_used_bytes{limit="all proxies",per="day"}`},
		{`gateway_bytes_total{direction="sent"}`, `gateway_bytes_total{direction="received"}`, "healthcheck_bytes_total"},
	} {
		poll.Until(u, fmt.Sprint(metrics, " is within 1% of the bill"), func() bool {
			counted, bill := 0.0, float64(billed(u.proxies[0], socks))
			for _, name := range metrics {
				counted += f.Metric("proxyfleet_" + name)
			}
			return counted > 0.99*bill && counted < 1.01*bill
		})
	}
	if limit := f.Metric(`proxyfleet_byte_limit_bytes{limit="all proxies",per="day"}`); limit != 1<<30 {
		u.Errorf("1GiB is %v bytes", limit)
	}
}

func testRunsShareALimit(u *user) {
	const limit, underWay = 20_000, 1000
	crawl := []string{"--byte-limit", "20kB/month", "--", "curl", "-fs", "--fail-early", "http://" + world.Host(0) + "/[1-1000]"}
	first, second := u.start(crawl...), u.start(crawl...)
	for _, j := range []*job{first, second} {
		_, _ = io.Copy(io.Discard, j.stdout)
		_ = j.Wait() // the slower one may find the limit reached
	}
	if n := billed(u.proxies...); n < limit*9/10 || n > limit+2*(limit/100+underWay) {
		u.Errorf("two runs at once are billed %d bytes", n)
	}
	before := billed(u.proxies...)
	if output := u.finish(u.start("--byte-limit", "15kB/month", "--", "echo", "started"), 1, "byte limit"); output != "" || billed(u.proxies...) != before {
		u.Errorf("a run after the limit prints %q, and is billed %d bytes", output, billed(u.proxies...)-before)
	}
}

func testLimitWithoutCache(u *user) {
	u.env = append(u.env, "XDG_CACHE_HOME="+u.list) // a file
	fetch := []string{"--", "curl", "-fsS", "http://" + world.Host(0) + "/"}
	limited := append([]string{"--byte-limit", "1MB/day"}, fetch...)
	if output := u.finish(u.start(limited...), 1, "--leases"); output != "" || billed(u.proxies...) > 0 {
		u.Errorf("the command prints %q, and %d bytes are billed", output, billed(u.proxies...))
	}
	for _, args := range [][]string{fetch, append([]string{"--leases", filepath.Join(u.home, "leases.db")}, limited...)} {
		if output := u.finish(u.start(args...), 0); output != u.proxies[0].Exit {
			u.Errorf("%v prints %q", args, output)
		}
	}
}

const (
	forbiddenSite = `brd.superproxy.io; received-status=402; error="http_request_denied"; details="policy_20130: not in this access mode"`
	spentZone     = `brd.superproxy.io; received-status=502; error="http_request_denied"; details="client_10100: limit of the zone"`
)

func testForbiddenSitesLeaveTheVendorInService(u *user) {
	f := startVendorFleet(u.TB, u.program, "Bright Data", world.VendorConfig{})
	for _, mark := range []string{"Proxy-Status: " + forbiddenSite, "X-Brd-Err-Code: policy_20130"} {
		f.vendor.Refuse(&world.Answer{Status: http.StatusPaymentRequired, Header: mark})
		for i := range 8 {
			page := []string{"http://", "https://"}[i%2] + world.Host(i) + "/"
			if _, err := f.get("wait=0s", page); err == nil || i%2 == 0 && !strings.Contains(err.Error(), "does not allow") {
				u.Errorf("%s: %v", page, err)
			}
		}
		f.vendor.Refuse(nil)
		f.exit("wait=0s", "https://"+world.Host(9)+"/")
	}
}

func testSpentZone(u *user) {
	f := startVendorFleet(u.TB, u.program, "Bright Data", world.VendorConfig{})
	f.vendor.Refuse(&world.Answer{Status: http.StatusBadGateway, Header: "Proxy-Status: " + spentZone})
	if _, err := f.get("wait=0s", "https://"+world.Host(0)+"/"); err == nil {
		u.Error("a spent zone serves a page")
	}
	poll.Until(u, "get proxies shows the cause", func() bool { return strings.Contains(f.Ask("get", "proxies"), "traffic used up") })
}

// signingVendor returns the address of a proxy that answers all HTTPS itself, and a file with its CA. That covers example.com.
func signingVendor(u *user, answer http.HandlerFunc) (address, ca string) {
	network := mocknet.Loopback(u.TB)
	inside := network.StartSite(mocknet.SiteConfig{Secure: true}, answer)
	vendor := network.StartProxy(mocknet.ProxyConfig{Dial: func(ctx context.Context, kind, _ string) (net.Conn, error) {
		return network.Dial(ctx, kind, inside.Listener.Addr().String())
	}})
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: inside.Certificate().Raw})
	return vendor.Address(), u.world.Write("vendor.pem", string(certificate))
}

func testVendorThatSignsHTTPS(u *user) {
	var spent atomic.Bool
	address, ca := signingVendor(u, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case spent.Load():
			w.Header().Set("Proxy-Status", spentZone)
			w.WriteHeader(http.StatusBadGateway)
		case r.URL.Path == "/forbidden":
			w.Header().Set("X-Brd-Err-Code", "policy_20140")
			w.WriteHeader(http.StatusForbidden)
		}
		fmt.Fprint(w, "page")
	})
	u.list = u.world.Write("vendor.txt", address)
	const probe, page = "--proxies-probe-url=https://example.com/probe", "https://example.com/"
	trust := "--gateway-site-ca-file=" + ca
	check := func(flags ...string) error {
		return exec.CommandContext(u.Context(), string(u.program), append([]string{"check", u.list, probe}, flags...)...).Run()
	}
	if without, with := check(), check(trust); without == nil || with != nil {
		u.Errorf("check ends with %v without the CA, and with %v with it", without, with)
	}
	if output := u.finish(u.start(probe, trust, "--proxies-rotating", "--", "curl", "-sS", page, page+"forbidden"), 0); !strings.HasPrefix(output, "page") ||
		!strings.Contains(output, "does not allow") {
		u.Errorf("the command prints %q", output)
	}

	f := u.world.StartFleet(u.program, "--proxies", u.list, "--proxies-rotating", probe, trust, "--gateway-inspect", "*")
	f.AwaitReady(1)
	spent.Store(true)
	_ = exec.CommandContext(u.Context(), "curl", "-sk", "-x", f.Gateway, "-U", "wait=0s:x", page).Run()
	poll.Until(u, "get proxies shows the cause", func() bool { return strings.Contains(f.Ask("get", "proxies"), "traffic used up") })
}
