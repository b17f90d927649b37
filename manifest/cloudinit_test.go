package manifest_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/manifest"
)

func TestCloudInitWithoutHeaderGetsAWarning(t *testing.T) {
	for data, want := range map[string]int{
		"packages: [private]": 2, "# cloud-config\n": 2, "\ufeff#cloud-config\n": 2,
		"\n#Cloud-Config\n": 0, "#!/bin/sh\n": 0, "## template: jinja\n": 0, "MIME-Version: 1.0\n": 0,
	} {
		path := filepath.Join(t.TempDir(), "fleet.yaml")
		err := os.WriteFile(path, fmt.Appendf(nil, `{apiVersion: crawl.example.com/v1alpha1, kind: Proxy, metadata: {name: a}, spec: {provider: x, cloudInit: {inline: %+q}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: s, labels: {crawl.example.com/cloud-init: "true"}}, data: {k: %s}}
---
{apiVersion: crawl.example.com/v1alpha1, kind: ProxyPool, metadata: {name: p}, spec: {maxInstances: 1, template: {provider: x, cloudInit: {secretRef: {name: s, key: k}}}}}
`, data, base64.StdEncoding.EncodeToString([]byte(data))), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		set, err := manifest.Load(manifest.Sources{Files: []string{path}})
		if err != nil {
			t.Fatal(err)
		}
		if said := fmt.Sprint(set.Warnings); strings.Count(said, "cloudInit: has no header") != want || strings.Count(said, path) != want || strings.Contains(said, "private]") {
			t.Errorf("%q: %s", data, said)
		}
	}
}
