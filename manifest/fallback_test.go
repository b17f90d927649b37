package manifest_test

import (
	"path/filepath"
	"testing"

	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

func TestListsOfFallbackProxies(t *testing.T) {
	cheap, dear := filepath.Join(t.TempDir(), "cheap.txt"), filepath.Join(t.TempDir(), "dear.txt")
	writeFile(t, cheap, "192.0.2.1:80\n")
	writeFile(t, dear, "192.0.2.2:80\n")
	set, err := manifest.Load(manifest.Sources{Lists: manifest.Lists{Files: []string{cheap}, FallbackFiles: []string{dear},
		URLs: []string{"https://a.example/"}, FallbackURLs: []string{"https://b.example/"}, FallbackRotating: true, Text: secret.New("192.0.2.3:80\n")}})
	if err != nil || len(set.Proxies) != 3 {
		t.Fatalf("got %v and %v, want three proxies", set, err)
	}
	for _, d := range set.Proxies {
		if s, want := d.Spec, d.Spec.Endpoint.Host == "192.0.2.2"; s.Fallback != want || s.Rotating != want || (s.Attributes["fallback"] == "true") != want {
			t.Errorf("%s has the spec %+v", s.Endpoint.Host, s)
		}
	}
	for name, want := range map[string]bool{"url-1": false, "fallback-url-1": true} {
		if s, ok := set.ProxySources[proxy.Key{Namespace: "default", Name: name}]; !ok || s.Template.Fallback != want || s.Template.Rotating != want {
			t.Errorf("source %s has the template %+v", name, s.Template)
		}
	}
}
