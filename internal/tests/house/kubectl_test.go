package house

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// On OpenShift, the bare name of our kind means the cluster's own proxy configuration, which a copied command could delete.
func TestKubectlCommandsNameTheGroup(t *testing.T) {
	text := regexp.MustCompile(`\.(md|go|sh|txt|yaml|tpl|html)$`)
	bare := regexp.MustCompile(`kubectl (?:-\S+ (?:\S+ )?)*(?:get|describe|delete|edit|patch|annotate|label|wait) (?:(?:-A|--all|-n \S+|-\S+=\S+) )*(?:\S+,)?prox(?:y|ies)[^.\w-]`)
	module := os.DirFS(root)
	err := fs.WalkDir(module, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && !holdsPackages(module, name):
			return fs.SkipDir
		case !d.Type().IsRegular() || !text.MatchString(name) || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		content, err := fs.ReadFile(module, name)
		for _, command := range bare.FindAll(content, -1) {
			t.Errorf("%s: %q is ambiguous: write proxies.crawl.example.com or pxy", name, command)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
