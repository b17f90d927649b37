package command

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/internal/testbed/double"
)

// A program without a cluster mode neither offers nor accepts it.
func TestProgramWithoutCluster(t *testing.T) {
	for args, want := range map[string]int{"": 0, "run --help": 0, "run --kubernetes": cli.ExitUsage, "crds": cli.ExitUsage} {
		var out strings.Builder
		code := Program{}.Run(t.Context(), strings.Fields(args), &out, &out)
		help := out.String()
		if code != want || want == 0 && (!strings.Contains(help, "proxyfleet run") || strings.Contains(strings.ToLower(help), "kubernetes")) {
			t.Errorf("%q: exit code %d, want %d:\n%s", args, code, want, help)
		}
	}
}

// A program without tracing warns if the environment asks for spans.
func TestProgramWithoutTracing(t *testing.T) {
	const variable = "OTEL_TRACES_EXPORTER"
	for value, want := range map[string]bool{"": false, "none": false, "console": true} {
		t.Setenv(variable, value)
		var log double.Log
		s, err := openStandalone(t.Context(), newOptions(t), slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.discard(); err != nil {
			t.Error(err)
		}
		if warned := strings.Contains(log.String(), "variable="+variable); warned != want {
			t.Errorf("%s=%s: warned is %v", variable, value, warned)
		}
	}
}
