package house

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestWorkflow(t *testing.T) {
	const folder = root + "/.github/workflows/"
	files, err := os.ReadDir(folder)
	testenv.Check(t, err)
	for _, file := range files {
		workflow, err := os.ReadFile(folder + file.Name()) // read here, so that go test sees the dependency
		testenv.Check(t, err)
		lint := exec.CommandContext(t.Context(), testenv.Program(t, "actionlint"), "-")
		lint.Stdin = strings.NewReader(string(workflow))
		if out, err := lint.CombinedOutput(); err != nil {
			t.Errorf("actionlint %s: %v\n%s", file.Name(), err, out)
		}
	}
}

// find returns what the first group of a pattern matches in a file of the module.
func find(t *testing.T, path, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(root + "/" + path)
	testenv.Check(t, err)
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s has nothing like %s", path, pattern)
	}
	return string(match[1])
}
