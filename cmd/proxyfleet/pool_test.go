package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/pooltest"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// podPool has no replicas, so it has one member until it is scaled.
const podPool = `apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: few}
spec: {maxInstances: 2, template: {provider: pods, credentials: {secretRef: {name: login}}}}
`

// A replica starts without the CRD of pools. With it, a pool of real pods follows kubectl scale, and another follows a crawl.
func TestPoolOfPods(t *testing.T) {
	t.Parallel()
	p := newPodEnv(t)
	listener, err := net.Listen("tcp", net.JoinHostPort(p.cluster.Gateway(), "0"))
	testenv.Check(t, err)
	site := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(pooltest.Site), ReadHeaderTimeout: time.Minute}}
	site.Start()
	t.Cleanup(site.Close)
	gateway := fmt.Sprint("127.0.0.1:", testenv.ReservePort(t))

	p.kubectl("delete", "crd", "proxypools.crawl.example.com")
	s := p.replica("--leader-elect=false", "--gateway-listen", gateway, "--gateway-allow-destination", listener.Addr().String())
	warnings := func() int { return strings.Count(s.log.String(), "the CRDs are missing") }
	poll.Until(t, "the replica warns", func() bool { return warnings() > 0 })
	p.kubectl("apply", "-f", "../../api/v1alpha1/crds/crawl.example.com_proxypools.yaml")
	testenv.Check(t, p.cluster.AwaitCRDs(t.Context()))

	p.apply(login("pods"), podPool)
	p.kubectl("scale", "proxypool/few", "--replicas=2")
	p.says("2", "get", "proxypool/few", "--output=jsonpath={.status.ready}")
	p.apply(strings.Replace(podPool, "maxInstances: 2", "maxInstances: 2, replicas: 2", 1))
	p.apply(podPool) // removes the field
	generation := strings.TrimSpace(p.kubectl("get", "proxypool/few", "--output=jsonpath={.metadata.generation}"))
	p.says(generation+" 2", "get", "proxypool/few", "--output=jsonpath={.status.observedGeneration} {.status.desired}")
	p.says("few few", "get", "proxies", "--output=jsonpath={.items[*].metadata.ownerReferences[0].name}")
	if _, err := p.cluster.Kubectl(t.Context(), "scale", "proxypool/few", "--replicas=4"); !strings.Contains(fmt.Sprint(err), "spec.replicas") {
		t.Errorf("scaling beyond maxInstances: %v", err)
	}
	p.kubectl("delete", "proxypool/few")
	if left := p.kubectl("get", "proxies", "--output=name"); left != "" || warnings() != 1 {
		t.Errorf("members after the pool: %q; warnings: %d", left, warnings())
	}

	pooltest.Crawl(t, pooltest.Fleet{Gateway: gateway, Page: site.URL, Provider: "pods", API: s.client, Apply: func(document string) { p.apply(document) }})
	p.tidy(0)
	if strings.Contains(s.log.String(), "no proxy matches") {
		t.Error("waking a pool is logged as a wrong selector")
	}
}

func (i *installation) declarePool() { i.kubectlInput(podPool, "apply", "-f", "-") }
func (i *installation) deletePool()  { i.kubectl("delete", "proxypool", "few", "--wait=false") }

func (i *installation) fillPool() {
	i.declarePool()
	i.awaitField("few-1", "{.metadata.name}", "proxy", "few-1")
}

// poolLosses are the losses of rights that affect the pools of a running replica.
func poolLosses() []loss {
	declare := (*installation).declarePool
	limited := func(i *installation, _ *server) string {
		return cmp.Diff("WriteFailed", i.field(`{.status.conditions[?(@.type=="Limited")].reason}`, "proxypool", "few"))
	}
	return []loss{
		{"patch proxypools", nil, declare, says("pool not updated", "cannot patch")},
		{"patch proxypools/status", nil, declare, says("pool not updated", "proxypools/status")},
		{"get proxypools", nil, declare, limited},
		{"create proxies", nil, declare, limited},
		{"delete proxies", (*installation).fillPool, (*installation).deletePool, limited},
	}
}
