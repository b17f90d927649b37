package house

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The parts of make test-slow select tests by name, and go test passes if a name matches nothing, or only a test that skips itself.
func TestSlowTargetsNameTests(t *testing.T) {
	declared := map[string]*ast.FuncDecl{} // by package and name
	for folder, fn := range loadSource(t).functions() {
		declared["./"+folder.path+" "+fn.Name.Name] = fn
	}
	text, err := os.ReadFile(filepath.Join(root, "hack", "slow.mk"))
	if err != nil {
		t.Fatal(err)
	}
	runs := regexp.MustCompile(`(.*)-run '\^Test\((.*)\)\$\$' (.*)`).FindAllStringSubmatch(string(text), -1)
	if len(runs) != strings.Count(string(text), " -run ") {
		t.Error("hack/slow.mk: want each selection in the form -run '^Test(A|B)$$' PACKAGES")
	}
	for _, run := range runs {
		raced := strings.Contains(run[1], "-race") || strings.Contains(run[1], "$(KILLTEST)")
		for name := range strings.SplitSeq(run[2], "|") {
			if !slices.ContainsFunc(strings.Fields(run[3]), func(pkg string) bool {
				test := declared[pkg+" Test"+name]
				return test != nil && (!raced || simulationMark(test) == "")
			}) {
				t.Errorf("hack/slow.mk: there is no Test%s in %s, or it is a simulation and the target has -race", name, run[3])
			}
		}
	}
}
