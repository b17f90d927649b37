package traffic

import (
	"crypto/tls"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	api "github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/secret"
)

const countedProxy = `apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: %s}
spec:
  mode: External
  attributes: {scheme: %[1]s}
  endpoint: {scheme: %[1]s, host: %s, port: %d%s}
  healthCheck: {url: %q, interval: 1h, timeout: 1m}
---
`

// The inspecting gateway of the server, one in its own process and leasehttp use a proxy of each scheme, and leave their connections open.
func TestCountsAgreeWithTheVendor(t *testing.T) {
	program, w := world.Build(t), world.New(t)
	vendors := map[string]*world.Proxy{}
	var documents strings.Builder
	for scheme, more := range map[string]string{"http": "", "socks5h": "", "https": ", tls: {insecureSkipVerify: true}"} {
		p := w.StartProxy(world.ProxyConfig{Scheme: scheme})
		vendors[scheme] = p
		fmt.Fprintf(&documents, countedProxy, scheme, p.Exit, p.Port, more, world.ProbeURL)
	}
	clients, log := w.Write("clients", "near gateway n\nfar gateway f\ngo lease l\nviewer read r"), w.Write("access.log", "")
	f := w.StartFleet(program, "-f", w.Write("fleet.yaml", documents.String()), "--clients-file", clients,
		"--gateway-inspect", "*", "--gateway-site-ca-file", w.Write("roots.pem", w.CA))
	f.AwaitReady(len(vendors))
	connect := func(token string) *api.Client {
		c, err := api.New(api.Config{BaseURL: "http://" + f.API, Token: secret.New(token)})
		testenv.Check(t, err)
		return c
	}

	ca, err := exec.CommandContext(t.Context(), string(program), "ca", "--server", "http://"+f.API, "--token-file", w.Write("token", "n")).Output()
	testenv.Check(t, err)
	w.Roots.AppendCertsFromPEM(ca)

	far, metrics := fmt.Sprint("127.0.0.1:", testenv.ReservePort(t)), fmt.Sprint("127.0.0.1:", testenv.ReservePort(t))
	gateway := exec.CommandContext(t.Context(), string(program), "gateway", "--server", "http://"+f.API, "--listen", far,
		"--metrics-listen", metrics, "--clients-file", clients, "--access-log", log)
	gateway.Env, gateway.SysProcAttr = []string{"PROXYFLEET_TOKEN=l"}, &syscall.SysProcAttr{Setsid: true} // without a terminal
	testenv.Check(t, gateway.Start())
	t.Cleanup(func() { gateway.Wait() })
	scraped := func(line string) {
		poll.Until(t, line, func() bool {
			text, _ := world.Get(t.Context(), http.DefaultClient, "http://"+metrics+"/metrics")
			return strings.Contains(text, line+"\n")
		})
	}
	scraped("proxyfleet_gateway_connections 0")
	testenv.Check(t, os.Remove(log))
	testenv.Check(t, gateway.Process.Signal(syscall.SIGHUP))
	poll.Until(t, "the log is opened again", func() bool { _, err := os.Stat(log); return err == nil })

	viewer, probes := connect("r"), int64(0)
	agree := func(counted, billed int64) bool { return math.Abs(float64(counted-billed)) <= float64(billed)/100 }
	for scheme, vendor := range vendors {
		before := vendor.Usage()
		probes += before.Up + before.Down
		transport, err := leasehttp.New(leasehttp.Config{Store: connect("l"), Selector: map[string]string{"scheme": scheme},
			Base: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: w.Roots}}})
		testenv.Check(t, err)
		login := "http://scheme=" + scheme
		for _, c := range []*http.Client{w.Client(login + ":n@" + f.Gateway), w.Client(login + ":f@" + far), {Transport: transport}} {
			for i := range 10 {
				_, err := world.Get(t.Context(), c, []string{"http", "https"}[i%2]+"://"+world.Host(0)+"/"+strings.Repeat("x", i/9*20_000))
				testenv.Check(t, err)
			}
		}
		poll.Until(t, "the counts of "+scheme+" agree", func() bool {
			p, err := viewer.GetProxy(t.Context(), "default", scheme)
			up, down := vendor.Usage().Up-before.Up, vendor.Usage().Down-before.Down
			t.Logf("%s: counted %+v, billed %d and %d", scheme, p.Traffic, up, down)
			return err == nil && agree(p.Traffic.Sent, up) && agree(p.Traffic.Received, down)
		})
	}

	counted, err := viewer.GetTraffic(t.Context())
	testenv.Check(t, err)
	if counted.ProbeBytes < probes*9/10 || counted.ProbeBytes > probes { // a probe does not read a proxy's last TLS alert
		t.Errorf("probes have %d bytes, and the vendors bill %d", counted.ProbeBytes, probes)
	}
	if c := counted.Clients; len(c) != 3 || c[0].Name+c[1].Name+c[2].Name != "fargonear" {
		t.Errorf("clients: %+v", c)
	}
	scraped(`proxyfleet_gateway_requests_total{result="ok"} 15`)
	poll.Until(t, "the log has the plain requests", func() bool {
		text, _ := os.ReadFile(log)
		return strings.Count(string(text), `"client":"far"`) == 15
	})
}
