package traffic

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	api "github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/pooltest"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

func TestPoolFollowsTheCrawl(t *testing.T) {
	t.Parallel()
	program, w := world.Build(t), world.New(t)
	site := httptest.NewServer(http.HandlerFunc(pooltest.Site))
	t.Cleanup(site.Close)
	address := site.Listener.Addr().String()
	base := fmt.Sprintf(`apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
healthCheck: {url: "%s/healthz"}
providers: [{name: here, type: local, config: {addresses: [%s-%s], allowedDestinations: [%q]}}]
---
apiVersion: v1
kind: Secret
metadata: {name: login, labels: {crawl.example.com/credentials: "true"}}
stringData: {username: crawler, password: sesame}
---
`, site.URL, w.Address(1), w.Address(3), address)
	f := w.StartFleet(program, "-f", w.Write("fleet.yaml", base), "--gateway-allow-destination", address)
	server, err := api.New(api.Config{BaseURL: "http://" + f.API})
	testenv.Check(t, err)
	pooltest.Crawl(t, pooltest.Fleet{Gateway: f.Gateway, Page: site.URL, Provider: "here", API: server,
		Apply: func(document string) { w.Write("fleet.yaml", base+document) }})

	for command, want := range map[string]string{
		"get pools": "0/0", "explain pool/crawl": "Sleeping", "explain pool/crawl -n default": "of 20 createsPerHour are left",
	} {
		out, err := exec.CommandContext(t.Context(), string(program), strings.Fields(command+" --server http://"+f.API)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
}
