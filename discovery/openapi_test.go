package discovery

import (
	"os"
	"path"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/proxyfleet/fleet/auth"
)

// The OpenAPI description has each route but the status pages, and no other. The tests in tools/openapi compare it with real answers.
func TestDescriptionHasEachRoute(t *testing.T) {
	type facts struct {
		Role  auth.Role
		Query bool
	}
	want := map[string]facts{}
	for _, rt := range (&api{}).routes() {
		switch {
		case rt.has(webPage):
		case rt.role == public: // these ignore a query
			want[rt.pattern] = facts{Role: "none"}
		case rt.role == anyRole:
			want[rt.pattern] = facts{"any", rt.has(takesQuery)}
		default:
			want[rt.pattern] = facts{rt.role, rt.has(takesQuery)}
		}
	}

	var description struct {
		Paths map[string]map[string]struct {
			Role       auth.Role `yaml:"x-role"`
			Parameters []map[string]string
		}
		Components struct {
			Parameters map[string]struct{ In string }
		}
	}
	text, err := os.ReadFile("../docs/reference/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(text, &description); err != nil {
		t.Fatal(err)
	}
	got := map[string]facts{}
	for name, methods := range description.Paths {
		for method, operation := range methods {
			f := facts{Role: operation.Role}
			for _, p := range operation.Parameters {
				f.Query = f.Query || description.Components.Parameters[path.Base(p["$ref"])].In == "query"
			}
			got[strings.ToUpper(method)+" "+name] = f
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("docs/reference/openapi.yaml differs from the table of routes (-table +description):\n%s", diff)
	}
}
