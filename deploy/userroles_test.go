package deploy

import (
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/cluster"
	"github.com/proxyfleet/fleet/internal/testenv"
)

// The standard roles of Kubernetes cover proxies, but not their status.
func TestUserRoles(t *testing.T) {
	t.Parallel()
	b := &testbed{t, testenv.Cluster(t, cluster.Config{Controllers: true})} // a controller aggregates roles
	b.kubectl("apply", "--server-side", "-k", "kubernetes")
	testenv.Check(t, b.AwaitCRDs(t.Context()))
	mayWrite := map[string]bool{"view": false, "edit": true, "admin": true, "proxyfleet-edit": true}
	for role := range mayWrite {
		b.kubectl("create", "rolebinding", role, "--clusterrole="+role, "--user="+role)
	}
	b.kubectl("wait", `--for=jsonpath={.rules[?(@.apiGroups[0]=="crawl.example.com")].verbs[0]}`, "clusterrole/view", "--timeout=2m")
	for role, writes := range mayWrite {
		for request, want := range map[string]bool{"watch": true, "create": writes, "patch --subresource=status": false} {
			_, err := b.Kubectl(withTimeout(t), strings.Fields("auth can-i "+request+" proxies.crawl.example.com --as="+role)...)
			if (err == nil) != want {
				t.Errorf("%s may %s: want %t, got the error %v", role, request, want, err)
			}
		}
	}
}
