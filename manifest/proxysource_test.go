package manifest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestLikelyMistakesInASource(t *testing.T) {
	const login = "credentials: {secretRef: {name: login}}"
	for spec, want := range map[string]string{
		"{file: a, template: {" + login + "}}":                 "rotating",
		"{file: a, template: {rotating: true, " + login + "}}": "[]",
		"{url: 'http://bob:sesame@proxy.example:3128'}":        "URL of a proxy",
		"{url: 'http://bob:sesame@vendor.example:8080/list'}":  "[]",
	} {
		path := filepath.Join(t.TempDir(), "fleet.yaml")
		testenv.Check(t, os.WriteFile(path, []byte("apiVersion: crawl.example.com/v1alpha1\nkind: ProxySource\nmetadata: {name: a}\nspec: "+spec+
			"\n---\napiVersion: v1\nkind: Secret\nmetadata: {name: login}\nstringData: {username: 'sesame-{id}', password: sesame}\n"), 0o600))
		set, err := Load(Sources{Files: []string{path}})
		testenv.Check(t, err)
		if got := fmt.Sprint(set.Warnings); !strings.Contains(got, want) || strings.Contains(got, "sesame") {
			t.Errorf("%s: the warnings are %s, want %s", spec, got, want)
		}
	}
}
