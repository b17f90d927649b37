package main

import (
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/api/v1alpha1"
	"github.com/proxyfleet/fleet/internal/testbed/cluster"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/proxy"
)

// What operators do to a fleet, in one cluster with a controller manager. With FIGURES=N the namespace has N proxies, and the test
// logs the figures of docs/design/measurements.md.
func TestClusterOperations(t *testing.T) {
	t.Parallel()
	c := &crowd{size: 30, interval: 30 * time.Second}
	if n, err := strconv.Atoi(os.Getenv("FIGURES")); err == nil {
		c.size = n
	}
	c.begin(t, cluster.Config{Controllers: true})
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"kubectl", c.inspect},
		{"token", c.rotateToken},
		{"namespace", c.deleteNamespace},
		{"uninstall", c.uninstall},
	} {
		t.Run(step.name, func(sub *testing.T) {
			c.t = sub
			defer func() { c.t = t }()
			step.run()
		})
	}
}

// inspect finds proxies and their problems with kubectl, in a cluster where another kind has the plural "proxies".
func (c *crowd) inspect() {
	c.apply(otherProxies)
	if err := c.cluster.AwaitCRDs(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	c.apply("apiVersion: config.openshift.io/v1\nkind: Proxy\nmetadata: {name: cluster}\n")
	const document = `apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: %s}
spec: {mode: External, endpoint: {scheme: http, host: 127.0.0.1, port: %d}, %s}
`
	port := netip.MustParseAddrPort(c.addresses[0]).Port()
	c.apply(fmt.Sprintf(document, "good", port, "attributes: {region: eu}"),
		fmt.Sprintf(document, "refused", port, "healthCheck: {interval: 1h, expectedStatus: [200]}"),
		fmt.Sprintf(document, "unresolved", port, "credentials: {secretRef: {name: absent}}"))
	c.says("0", "get", "pxy", "good", "--output=jsonpath={.status.observedGeneration}") // in progress for kstatus

	s := c.enlist(0)
	c.kubectl("wait", "--for=condition=Ready", "pxy/good", "--timeout=3m")
	c.says("good", "get", "pxy", "--selector=region=eu", "--field-selector=status.phase=Ready")
	c.says("204", "get", "pxy", "--field-selector=status.phase=Probing", "--output=wide") // the second probe is an hour away
	c.says("absent", "get", "pxy", "unresolved", "--output=wide")
	c.t.Log("\n" + c.kubectl("get", "proxyfleet", "--output=wide"))

	c.kubectl("delete", "proxies.crawl.example.com", "--all", "--all-namespaces")
	c.kubectl("get", "proxies.config.openshift.io", "cluster")
	s.signal(syscall.SIGTERM)
	s.wait()
}

const otherProxies = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: proxies.config.openshift.io}
spec:
  group: config.openshift.io
  scope: Cluster
  names: {kind: Proxy, plural: proxies}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`

// rotateToken changes the token of one replica after the other, as their kubelets do, and then stops the leader.
func (c *crowd) rotateToken() {
	answers := func(s *server, token string, want int) {
		c.t.Helper()
		poll.For(c.t, func() string {
			r, _ := http.NewRequestWithContext(c.t.Context(), http.MethodGet, s.url+"/v1/providers", nil)
			r.Header.Set("Authorization", "Bearer "+token)
			answer, err := http.DefaultClient.Do(r)
			if err != nil {
				return err.Error()
			}
			if _ = answer.Body.Close(); answer.StatusCode != want {
				return token + ": " + answer.Status
			}
			return ""
		})
	}
	start := func(file string) *server {
		c.write(file, "old\n")
		s := c.replica("--token-file", c.path(file))
		answers(s, "old", http.StatusOK)
		return s
	}
	leader, follower := start("leader"), start("follower")
	c.write("follower", "new\n")
	answers(follower, "new", http.StatusOK)
	answers(follower, "old", http.StatusUnauthorized)
	answers(leader, "new", http.StatusUnauthorized)
	c.write("leader", "new\nold\n")
	answers(leader, "new", http.StatusOK)
	answers(leader, "old", http.StatusOK)
	if got := call(c.t, "get", "proxies", "--server", follower.url, "--token-file", c.path("leader")); got.code != 0 {
		c.t.Errorf("a client does not send the first line: %+v", got)
	}

	began := time.Now()
	leader.signal(syscall.SIGTERM)
	leader.wait()
	answers(follower, "new", http.StatusOK)
	c.t.Logf("the follower answers as the leader %v after SIGTERM", time.Since(began).Round(10*time.Millisecond))
	follower.signal(syscall.SIGTERM)
	follower.wait()
}

// uninstall removes the rights of a leader that still runs, as Helm does. No Lease stays that the next installation would wait for.
func (c *crowd) uninstall() {
	c.lead(c.enlist(0))
	heartbeat := func() string { return c.kubectl("get", "leases", "--output=jsonpath={.items[*].spec.renewTime}") }
	first := heartbeat()
	poll.For(c.t, func() string {
		if heartbeat() == first {
			return "the heartbeat stands at " + first
		}
		return ""
	})
	c.kubectl("delete", "clusterrolebinding/one", "serviceaccount/one")
	began := time.Now()
	poll.For(c.t, heartbeat)
	c.lead(c.enlist(1))
	c.t.Logf("a new installation leads %v after the uninstall", time.Since(began).Round(10*time.Millisecond))
}

// lead waits until a replica leads.
func (c *crowd) lead(s *server) { c.leaderOf(s, s) }

// deleteNamespace fills a namespace with proxies that share a Secret, and deletes it.
func (c *crowd) deleteNamespace() {
	t := c.t
	s := c.enlist(0)
	c.kubectl("create", "namespace", "team")
	c.apply(loginOfTeam)
	c.follow()
	began := time.Now()
	c.parallel(16, c.size, func(i int) error {
		at := netip.MustParseAddrPort(c.addresses[i%len(c.addresses)])
		p := &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("proxy-%05d", i)}, Spec: proxy.Spec{Mode: proxy.External,
			Endpoint:   &proxy.Endpoint{Scheme: proxy.HTTP, Host: at.Addr().String(), Port: int32(at.Port())},
			Attributes: map[string]string{"region": "eu"}, Credentials: &proxy.Credentials{}}}
		p.Spec.Credentials.SecretRef.Name = "login"
		return c.objects.Post().Namespace("team").Resource("proxies").Body(p).Do(t.Context()).Error()
	})
	poll.Within(t, 5*poll.Patience, c.unready)
	t.Logf("until %d proxies are Ready, in %v: %v", c.size, time.Since(began).Round(time.Second), c.afterEvents(began))

	began = time.Now()
	c.kubectl("delete", "namespace", "team", "--wait=false")
	c.kubectl("delete", "secret", "login", "--namespace=team", "--ignore-not-found") // Kubernetes deletes kinds in any order; this is the worst
	poll.Within(t, 5*poll.Patience, func() string { return c.kubectl("get", "namespace", "team", "--ignore-not-found") })
	took, asked := time.Since(began), c.afterEvents(began)
	t.Logf("until the namespace is gone, in %v: %v", took.Round(time.Second), asked)
	if refused := asked.sum("(4"); refused > 10+c.size/50 {
		t.Errorf("%d requests were refused", refused)
	}
	s.signal(syscall.SIGTERM)
	s.wait()
}

const loginOfTeam = `apiVersion: v1
kind: Secret
metadata: {namespace: team, name: login, labels: {crawl.example.com/credentials: "true"}}
stringData: {username: crawler, password: sesame}
`

// afterEvents waits until the replicas have sent their Events, and returns their requests since a time.
func (c *crowd) afterEvents(since time.Time) (asked requests) {
	last := -1
	poll.Within(c.t, 5*poll.Patience, func() string {
		asked = c.asked(since, time.Now())
		if n := asked.sum("events"); n != last {
			last = n
			return "Events are still written"
		}
		return ""
	})
	return asked
}
