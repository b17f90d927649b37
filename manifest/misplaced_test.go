package manifest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

var misplacedURLs = []string{
	"http://bob:sesame@proxy.example:3128", "bob:sesame@proxy.example:3128", "proxy.example:3128:bob:sesame", "https://vendor.example/sesame/list",
	"socks5://" + strings.Repeat("sesame", 100) + "@proxy.example:1080",
}

func TestURLInThePlaceOfAPathIsRefusedUnseen(t *testing.T) {
	for _, url := range misplacedURLs {
		for _, s := range []Sources{{Files: []string{url}}, {SecretsDir: url}, {Lists: Lists{Files: []string{url}}}, {Lists: Lists{FallbackFiles: []string{url}}}} {
			if _, err := Load(s); strings.Contains(fmt.Sprint(err), "sesame") || !strings.Contains(fmt.Sprint(err), "put proxies into a file") {
				t.Errorf("%+v: %v", s, err)
			}
		}
	}
}

func TestNoProblemShowsAURLInAnyKeyOrValue(t *testing.T) {
	testenv.Simulation(t)
	t.Parallel()
	path, word := filepath.Join(t.TempDir(), "fleet.yaml"), regexp.MustCompile(`[\w./]+`)
	const head = "apiVersion: crawl.example.com/v1alpha1\nkind: "
	for _, document := range []string{
		head + "ProxySource\nmetadata: {name: a, namespace: b, labels: {c: d}}\nspec: {file: e, refresh: 1m, scheme: http, maxEntries: 1,\n" +
			"  template: {attributes: {f: g}, credentials: {secretRef: {name: h, usernameKey: i}}, healthCheck: {interval: 1m}}}",
		head + "ProxySource\nmetadata: {name: a}\nspec: {urlFrom: {name: b, key: c}, header: {name: d, secretRef: {name: e, key: f}}}",
		head + "Proxy\nmetadata: {name: a}\nspec: {mode: External, endpoint: {scheme: https, host: b, port: 1, tls: {serverName: c}}, credentials: {secretRef: {name: d}}}",
		head + "ProxyPool\nmetadata: {name: a}\nspec: {replicas: 1, template: {spec: {provider: b, placement: {zone: c}}}}",
		head + "FleetConfiguration\nfleetID: a\nproviders: [{name: b, type: c}]\ntargets: [{name: d, interval: 1s}]",
		"apiVersion: v1\nkind: Secret\nmetadata: {name: a, namespace: b}\ndata: {c: AAAA}\nstringData: {d: e}",
	} {
		for _, at := range word.FindAllStringIndex(document, -1) {
			for _, url := range misplacedURLs {
				text := fmt.Sprintf("%s%q%s\n", document[:at[0]], url, document[at[1]:])
				testenv.Check(t, os.WriteFile(path, []byte(text+"---\n"+text), 0o600))
				_, twice := Load(Sources{Files: []string{path}})
				testenv.Check(t, os.WriteFile(path, []byte(text), 0o600))
				set, err := Load(Sources{Files: []string{path}})
				said := fmt.Sprint(twice, err)
				if set != nil {
					said += fmt.Sprint(set.Warnings)
				}
				if strings.Contains(said, "sesame") {
					t.Errorf("in the place of %s: %.600s", document[at[0]:at[1]], said)
					break
				}
			}
		}
	}
}
