package testenv

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// Python returns the path of a Python that has some modules: the one that the variable PYTHON names, or else Debian's, for which
// its packages are.
func Python(t testing.TB, modules ...string) string {
	t.Helper()
	Long(t)
	python := cmp.Or(os.Getenv("PYTHON"), "/usr/bin/python3")
	for _, m := range modules {
		find := fmt.Sprintf("import importlib.util; assert importlib.util.find_spec(%q)", m)
		if err := exec.CommandContext(t.Context(), python, "-c", find).Run(); err != nil {
			Unavailable(t, fmt.Errorf("install the package python3-%s to run this test: %w", m, err))
		}
	}
	return python
}
