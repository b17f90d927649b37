package manifest_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

func poolDoc(name, fields string) string {
	return "---\napiVersion: crawl.example.com/v1alpha1\nkind: ProxyPool\nmetadata: {name: " + name + "}\n" +
		"spec: {template: {provider: local, credentials: {secretRef: {name: login}}}, " + fields + "}\n"
}

func TestEditsOfPool(t *testing.T) {
	const twenty = "replicas: 20, maxInstances: 20"
	for name, c := range map[string]struct {
		text    string
		allow   int
		refusal string
	}{
		"a fifth fewer":    {text: poolDoc("p", "replicas: 16, maxInstances: 20")},
		"without replicas": {text: poolDoc("p", "maxInstances: 30")},
		"allowed removal":  {text: config, allow: 20},
		"removed":          {text: config, refusal: "--allow-delete 20"},
		"renamed":          {text: poolDoc("q", twenty), refusal: "--allow-delete 20"},
		"a quarter fewer":  {text: poolDoc("p", "replicas: 15, maxInstances: 20"), refusal: "--allow-delete 5"},
		"a lower limit":    {text: poolDoc("p", "maxInstances: 2"), refusal: "--allow-delete 18"},
		"invalid":          {text: poolDoc("p", "replicas: 20"), refusal: "spec.maxInstances"},
		"lost password":    {text: poolDoc("p", twenty) + secretDoc("login", "~"), refusal: "stringData.password"},
	} {
		t.Run(name, func(t *testing.T) {
			f, pools := newFixture(t, config), pool.NewMemory(nil)
			apply := func(text string) error {
				testenv.Check(t, os.WriteFile(f.file, []byte(text), 0o600))
				a, err := manifest.NewApplier(manifest.ApplierConfig{Store: f.memory, Pools: pools, Secrets: f.secrets, AllowDelete: c.allow})
				testenv.Check(t, err)
				set, err := manifest.Load(manifest.Sources{Files: []string{f.file}})
				if err != nil {
					return err
				}
				return a.Apply(t.Context(), set)
			}
			testenv.Check(t, apply(poolDoc("p", twenty)))
			for i := range 20 {
				_, err := f.memory.Put(t.Context(), proxy.Key{Namespace: "default", Name: fmt.Sprint("p-", i)}, proxy.Declaration{Spec: proxy.Spec{Provider: "local"}}, "pool/p")
				testenv.Check(t, err)
			}
			before, _ := pools.List(t.Context())
			err := apply(c.text)
			after, _ := pools.List(t.Context())
			if changed := after[0].Version != before[0].Version; changed != (c.refusal == "") || changed != (err == nil) || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("changed %v, error %v; want the refusal %q", changed, err, c.refusal)
			}
		})
	}
}

func TestMaxAgeBeyondTheBudgetIsAWarning(t *testing.T) {
	for fields, warns := range map[string]bool{
		"replicas: 20, maxInstances: 25, maxAge: 10m":                      true,
		"replicas: 20, maxInstances: 25, maxAge: 10m, createsPerHour: 140": false,
		"replicas: 20, maxInstances: 25, maxAge: 1h":                       false,
		"replicas: 20, maxInstances: 25, maxAge: 1h, createsPerHour: 20":   true,
		"replicas: 1, maxInstances: 25, maxAge: 10m":                       false,
		"replicas: 1, maxInstances: 25, maxAge: 10m, demand: {}":           true,
	} {
		f := newFixture(t, poolDoc("p", fields))
		set, err := manifest.Load(manifest.Sources{Files: []string{f.file}})
		testenv.Check(t, err)
		if said := fmt.Sprint(set.Warnings); strings.Contains(said, "spec.maxAge") != warns {
			t.Errorf("%s: got warnings %s", fields, said)
		}
	}
}
