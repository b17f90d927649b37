package house

import (
	"os"
	"os/exec"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestWorkflow(t *testing.T) {
	workflow, err := os.Open(root + "/.github/workflows/ci.yml") // opened here, so that go test sees the dependency
	testenv.Check(t, err)
	defer workflow.Close()
	lint := exec.CommandContext(t.Context(), testenv.Program(t, "actionlint"), "-")
	lint.Stdin = workflow
	if out, err := lint.CombinedOutput(); err != nil {
		t.Errorf("actionlint: %v\n%s", err, out)
	}
}
