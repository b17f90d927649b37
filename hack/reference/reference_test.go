package main

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/traffic"
)

func TestCheckFindsAStalePage(t *testing.T) {
	t.Chdir("../..")
	const before, after = "## Limits\n\n<!-- generated: fields manifest.ByteLimit -->\n", "<!-- end of generated -->\n\nWritten.\n"
	name := filepath.Join(t.TempDir(), "page.md")
	testenv.Check(t, os.WriteFile(name, []byte(before+"stale\n"+after), 0o600))
	for range 2 { // a check changes nothing
		if err := update(name, "", true); !errors.Is(err, errStale) {
			t.Fatalf("the check of a stale page returned %v", err)
		}
	}
	testenv.Check(t, update(name, "", false))
	testenv.Check(t, update(name, "", true))
	written, err := os.ReadFile(name)
	testenv.Check(t, err)
	if text := string(written); !strings.HasPrefix(text, before) || !strings.HasSuffix(text, after) ||
		strings.Contains(text, "stale") || !strings.Contains(text, "| `per` |") {
		t.Errorf("the page is now:\n%s", text)
	}
}

func TestFaultyRegionsAreErrors(t *testing.T) {
	t.Chdir("../..")
	const end = "<!-- end of generated -->\n"
	for _, text := range []string{
		"<!-- generated: alerts -->\n",
		"<!-- generated: alerts -->\nWritten.\n<!-- generated: errors -->\n" + end,
		"<!-- generated: nonsense -->\n" + end,
		"<!-- generated: fields proxy.Missing -->\n" + end,
	} {
		if _, err := newPage("").fill(text); err == nil {
			t.Errorf("no error for %q", text)
		}
	}
}

// Reading the source finds the fields that reflection finds.
func TestSchemasHaveEachField(t *testing.T) {
	t.Chdir("../..")
	var paths func(s *schema, prefix string) []string
	paths = func(s *schema, prefix string) (all []string) {
		if s.object() == nil {
			return []string{prefix}
		}
		for _, f := range s.object().fields {
			all = append(all, paths(f.schema, prefix+"."+f.name)...)
		}
		return all
	}
	for name, value := range map[string]any{"pool.Spec": pool.Spec{}, "listsource.Spec": listsource.Spec{}, "traffic.Batch": traffic.Batch{}} {
		var want []string
		for _, field := range testenv.JSONFields(reflect.TypeOf(value)) {
			want = append(want, strings.NewReplacer("[]", "", "{}", "").Replace(strings.Fields(field)[0]))
		}
		got := paths(newSource().named(name), "")
		if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" {
			t.Errorf("%s (-reflection +source):\n%s", name, diff)
		}
	}
}

func TestProse(t *testing.T) {
	names := map[string]string{"URL": "url", "MaxAge": "maxAge", "Retry": "retry"}
	for comment, want := range map[string]string{
		"MaxAge is the age.\n\n+optional\n":   "the age.",
		"MaxAge reports whether URL is old.":  "whether `url` is old.",
		"MaxAge limits the URL.":              "limits the URL.",
		"MaxAge and Retry follow Retry-After": "`maxAge` and `retry` follow Retry-After",
	} {
		if got := prose(comment, "MaxAge", names); got != want {
			t.Errorf("%q becomes %q, want %q", comment, got, want)
		}
	}
}

func TestWrappedFlags(t *testing.T) {
	const help = `It checks.

Usage:
  proxyfleet check LIST [flags]

Examples:
  proxyfleet check  list.txt

Flags:
  -o, --output FORMAT   FORMAT of the
                        output
      --max-entries-of-a-list N
                        N entries
      --all             all entries
`
	want := []option{
		{"--output", "-o, --output FORMAT", "FORMAT of the output"}, {"--max-entries-of-a-list", "--max-entries-of-a-list N", "N entries"},
		{"--all", "--all", "all entries"},
	}
	if got := parseHelp("proxyfleet check", help).flags(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
