package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestAlertsOfKustomize(t *testing.T) {
	t.Parallel()
	var want any
	if err := yaml.Unmarshal([]byte(readFile(t, "observability/alerts.yaml")), &want); err != nil {
		t.Fatal(err)
	}
	rule := parse(t, readFile(t, "observability/prometheusrule.yaml"))["PrometheusRule proxyfleet/proxyfleet"]
	if diff := cmp.Diff(want, rule["spec"]); diff != "" {
		t.Errorf("run hack/prometheusrule.sh (-alerts.yaml +prometheusrule.yaml):\n%s", diff)
	}
}

// otherRelease is a case for promtool: the troubles of other releases raise no alert.
const otherRelease = `
  - interval: 1m
    input_series:
      - {series: 'proxyfleet_gc_held_instances{job="west", namespace="crawl"}', values: 1x30}
      - {series: 'proxyfleet_proxies{job="east", namespace="other", phase="Failed"}', values: 1x30}
      - {series: 'up{job="east", namespace="crawl"}', values: 1x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
`

// Under another release name, the chart's alerts pass the tests of alerts.yaml.
func TestAlertsOfHelm(t *testing.T) {
	t.Parallel()
	promtool := testenv.Installed(t, "promtool", "prometheus")
	release := parse(t, tool(t, "helm", "template", "east", "deploy/helm/proxyfleet", "--namespace=crawl", "--set=prometheusRule.enabled=true"))
	rules, err := yaml.Marshal(release["PrometheusRule crawl/east"]["spec"])
	if err != nil {
		t.Fatal(err)
	}
	relabel := strings.NewReplacer(`job="proxyfleet"`, `job="east", namespace="crawl"`, "job: proxyfleet", "job: east, namespace: crawl")
	cases := relabel.Replace(readFile(t, "observability/alerts_test.yaml")) + otherRelease
	dir := t.TempDir()
	for name, data := range map[string][]byte{"alerts.yaml": rules, "cases.yaml": []byte(cases)} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	output(t, exec.CommandContext(withTimeout(t), promtool, "test", "rules", filepath.Join(dir, "cases.yaml")))
}
