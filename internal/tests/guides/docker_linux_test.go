package guides

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// The commands of the example Dockerfile and Compose file fetch pages through a proxy. They run without a container engine.
func TestDockerCommands(t *testing.T) {
	t.Parallel()
	needSandbox(t)
	testenv.Installed(t, "python3", "python3")
	testenv.Installed(t, "tinyproxy", "tinyproxy")
	repository := clone(t)
	example := filepath.Join(repository, "examples/docker")

	var compose struct {
		Services map[string]struct {
			Entrypoint, Command []string
			Environment         map[string]string
			Healthcheck         struct{ Test []string }
		}
	}
	testenv.Check(t, yaml.Unmarshal([]byte(read(t, example+"/compose.yaml")), &compose))
	gateway := compose.Services["gateway"]
	crawler := compose.Services["crawler"]

	scripts := t.TempDir()
	for name, text := range map[string]string{
		"image":       hostScript(imageCommand(t, example+"/Dockerfile")),
		"gateway":     hostScript(gateway.Environment, append([]string{"proxyfleet"}, gateway.Command...)),
		"healthcheck": hostScript(gateway.Environment, gateway.Healthcheck.Test[1:]),
		"crawler":     hostScript(crawler.Environment, crawler.Entrypoint),
	} {
		testenv.Check(t, os.WriteFile(filepath.Join(scripts, name), []byte(text), 0o600))
	}
	sandbox(t, repository, "env", "SCRIPTS="+scripts, "EXAMPLE="+example, "bash", script(t, "testdata/program.md", "testdata/docker.md"))
}

// imageCommand returns the environment and the command that a Dockerfile declares.
func imageCommand(t *testing.T, path string) (env map[string]string, command []string) {
	t.Helper()
	env = map[string]string{}
	for line := range strings.Lines(read(t, path)) {
		instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch instruction {
		case "ENV":
			name, value, _ := strings.Cut(rest, "=")
			env[name] = value
		case "ENTRYPOINT", "CMD":
			var args []string
			testenv.Check(t, json.Unmarshal([]byte(rest), &args))
			command = append(command, args...)
		}
	}
	return env, command
}

// hostScript returns a script that runs a container's command, with its paths moved to the current directory. The shell expands
// variables as Compose does.
func hostScript(env map[string]string, command []string) string {
	var text strings.Builder
	text.WriteString("exec env -u PROXYFLEET_TOKEN")
	for name, value := range env {
		fmt.Fprintf(&text, ` %s="%s"`, name, value)
	}
	text.WriteString(` "` + strings.Join(command, `" "`) + `"`)
	return strings.NewReplacer("/data/", "$PWD/data/", "/tmp/", "$PWD/tmp/", "/proxyfleet", "proxyfleet").Replace(text.String())
}
