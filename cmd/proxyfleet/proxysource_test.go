package main

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/cluster"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

// listedInSecret returns a Secret with a list, and its ProxySource.
func listedInSecret(name, address string, entries int) string {
	var list strings.Builder
	for i := range entries {
		fmt.Fprintf(&list, "%s:user%d:%s\n", address, i, planted)
	}
	return fmt.Sprintf(`apiVersion: v1
kind: Secret
metadata: {name: %s, labels: {crawl.example.com/credentials: "true"}}
stringData: {list: %q}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxySource
metadata: {name: %[1]s}
spec: {secretRef: {name: %[1]s, key: list}, template: {healthCheck: {url: "http://%[3]s", interval: 30s}}}
`, name, &list, address)
}

// ENTRIES sets the length of the list.
func TestListInASecret(t *testing.T) {
	t.Parallel()
	n, err := strconv.Atoi(cmp.Or(os.Getenv("ENTRIES"), "20"))
	testenv.Check(t, err)
	vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	t.Cleanup(vendor.Close)
	r := newClusterEnv(t, cluster.Config{})
	r.configure("")
	leader, follower := r.leaderOf(r.replica(), r.replica())
	declare := func(entries int, want string) {
		r.apply(listedInSecret("shop", vendor.Listener.Addr().String(), entries))
		r.kubectl("wait", "proxysource/shop", "--for=jsonpath="+want, "--timeout="+poll.Patience.String())
	}
	resolved := func() string {
		return r.kubectl("get", "proxies", `--output=jsonpath={range .items[*]}{.metadata.uid} {.status.conditions[?(@.type=="Resolved")]}{end}`)
	}
	declare(n, fmt.Sprint("{.status.ready}=", n))
	before := resolved()

	// The next leader finds a list that this one has refused.
	declare(1, "{.status.problem}")
	leader.kill()
	if l := follower.grants(lease.Request{}); l.Proxy.Password.Reveal() != planted {
		t.Error("the new leader grants a lease without the password")
	} else {
		testenv.Check(t, follower.client.Release(t.Context(), l.ID))
	}
	poll.For(t, func() string { return says("list not updated", "shrunk")(nil, follower) })
	declare(2001, "{.status.problem}")
	poll.For(t, func() string { return says("list not updated", "2000 entries")(nil, follower) })
	follower.await(n, "Ready")
	if resolved() != before {
		t.Error("proxies were replaced, or were without their credentials")
	}
	declare(n-1, fmt.Sprint("{.status.entries}=", n-1))
	follower.await(n-1, "Ready")
	if strings.Contains(r.kubectl("get", "proxysources,proxies", "--output=json"), planted) {
		t.Error("an object has the password")
	}

	saved := func() string {
		return r.kubectl("get", "secrets", "--all-namespaces", "--field-selector=metadata.name=proxyfleet-lists", "--output=jsonpath={.items[*].data}")
	}
	if saved() == "" {
		t.Error("the list is not saved")
	}
	r.kubectl("delete", "proxysource/shop")
	r.kubectl("delete", "proxies", "--all", "--wait=false")
	poll.For(t, saved)
}

func (i *installation) declareSource(name string) {
	i.kubectlInput(listedInSecret(name, fmt.Sprint("127.0.0.1:", testenv.ReservePort(i.T)), 1), "apply", "-f", "-")
}

// sourceLosses are the losses of rights that affect the sources of a running replica.
func sourceLosses() []loss {
	declare := func(name string) func(*installation) { return func(i *installation) { i.declareSource(name) } }
	return []loss{
		{"patch proxysources", nil, declare("a"), says("status of a source not updated", "cannot patch")},
		{"patch proxysources/status", nil, declare("b"), says("status of a source not updated", "proxysources/status")},
		{"get proxysources", nil, declare("c"), says("list not updated", "its owner")},
	}
}
