package house

import (
	"go/ast"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// hack/test.sh selects simulations by the name of the function that has the mark, in all packages with that mark at once. A mark in
// a helper would run nowhere, and a test with the name of another package's simulation would run twice.
func TestSimulationsAreSelectedByName(t *testing.T) {
	s := loadSource(t)
	type selection struct{ mark, of string }
	selected := map[selection]bool{} // of tests and of folders
	for folder, fn := range s.functions() {
		if mark := simulationMark(fn); mark != "" {
			selected[selection{mark, fn.Name.Name}], selected[selection{mark, "./" + folder.path}] = true, true
			if !strings.HasPrefix(fn.Name.Name, "Test") || fn.Recv != nil {
				t.Errorf("%s: call testenv.%s from the test function itself", s.at(fn), mark)
			}
		}
	}
	for folder, fn := range s.functions() {
		for _, mark := range []string{"Simulation", "LongSimulation"} {
			if selected[selection{mark, fn.Name.Name}] && selected[selection{mark, "./" + folder.path}] && simulationMark(fn) != mark {
				t.Errorf("%s: rename %s, which is also the name of a test that calls testenv.%s", s.at(fn), fn.Name.Name, mark)
			}
		}
	}
}

// go test passes if a name matches nothing, so a renamed test would leave .ci/run in silence.
func TestScriptNamesTests(t *testing.T) {
	s := loadSource(t)
	script, err := os.ReadFile(root + "/hack/test.sh")
	testenv.Check(t, err)
	for _, run := range regexp.MustCompile(`-run '\^Test\((.*)\)\$' (.*)`).FindAllStringSubmatch(string(script), -1) {
		for name := range strings.SplitSeq(run[1], "|") {
			pattern, found := regexp.MustCompile("^Test"+name+"$"), false
			for folder, fn := range s.functions() {
				found = found || pattern.MatchString(fn.Name.Name) && slices.Contains(strings.Fields(run[2]), "./"+folder.path)
			}
			if !found {
				t.Errorf("hack/test.sh: there is no Test%s in %s", name, run[2])
			}
		}
	}
}

// simulationMark returns "Simulation" or "LongSimulation" if some code names that function of testenv.
func simulationMark(code ast.Node) string {
	for n := range ast.Preorder(code) {
		if sel, ok := n.(*ast.SelectorExpr); ok && (sel.Sel.Name == "Simulation" || sel.Sel.Name == "LongSimulation") {
			return sel.Sel.Name
		}
	}
	return ""
}

// Concurrent code keeps the race detector. A long simulation in a package that runs whole would run in make test-race.
func TestSequentialPackagesStartNoGoroutine(t *testing.T) {
	s, listed := loadSource(t), strings.Fields(find(t, "hack/test.sh", `sequential=\(([^)]*)\)`))
	for folder, fn := range s.functions() {
		if slices.Contains(listed, "./"+folder.path) && (startsGoroutine(fn) || simulationMark(fn) == "LongSimulation") {
			t.Errorf("%s starts a goroutine or is a long simulation: remove ./%s from sequential in hack/test.sh", s.at(fn), folder.path)
		}
	}
}

func startsGoroutine(code ast.Node) bool {
	for n := range ast.Preorder(code) {
		switch n := n.(type) {
		case *ast.GoStmt:
			return true
		case *ast.SelectorExpr:
			if slices.Contains([]string{"Go", "AfterFunc", "Parallel"}, n.Sel.Name) {
				return true
			}
		}
	}
	return false
}

// hack/test.sh divides the packages of this module, and has to name each other module that has tests.
func TestOtherModulesAreTested(t *testing.T) {
	files := os.DirFS(root)
	script, err := fs.ReadFile(files, "hack/test.sh")
	testenv.Check(t, err)
	tested := func(folder string) bool {
		return strings.Contains(string(script), "cd "+folder+" # a module of its own")
	}
	testenv.Check(t, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (tested(name) || name == ".git" || name == "bin" || d.Name() == "testdata"):
			return fs.SkipDir
		case strings.HasSuffix(name, "_test.go"):
			for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
				if !holdsPackages(files, dir) {
					t.Errorf("%s runs neither in make test-race nor in make test-backends", name)
				}
			}
		}
		return nil
	}))
}
