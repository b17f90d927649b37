package house

import (
	"go/ast"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// hack/test.sh looks for simulations in test files. One that a helper package marked would run nowhere.
func TestOnlyTestFilesMarkSimulations(t *testing.T) {
	for _, folder := range loadSource(t).folders {
		for _, file := range folder.production() {
			if simulates(file.File) {
				t.Errorf("%s: call testenv.Simulation from a test file", file.path)
			}
		}
	}
}

// simulates reports whether some code names testenv.Simulation.
func simulates(code ast.Node) bool {
	for n := range ast.Preorder(code) {
		if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "Simulation" {
			return true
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
					t.Errorf("%s runs neither in make test nor in make test-backends", name)
				}
			}
		}
		return nil
	}))
}
