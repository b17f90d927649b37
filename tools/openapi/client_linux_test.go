package openapi

import (
	"os"
	"testing"

	_ "github.com/oapi-codegen/runtime" // the generated client imports it, so go.mod must require it
)

func TestGeneratedClientLeasesAndReleases(t *testing.T) {
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS("testdata/crawler")))
	run(t, ".", "go", "tool", "oapi-codegen", "-generate", "types,client", "-package", "main", "-o", dir+"/client.go", description)
	run(t, ".", "go", "build", "-o", dir+"/crawler", dir+"/main.go", dir+"/client.go")

	api, site := startFleet(t)
	newValidator(t, api).awaitProxies()
	const want = "leased default/one\nopen leases: 1\nthe site answers 204\nopen leases: 0\nrenewal: unknown_lease\n"
	if got := run(t, ".", dir+"/crawler", api, token, site); got != want {
		t.Errorf("the crawler printed\n%s\nwant\n%s", got, want)
	}
}
