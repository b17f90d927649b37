package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// tree writes a module with a package and an internal one, and returns its folder.
func tree(t *testing.T, public, internal string) string {
	t.Helper()
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":          {Data: []byte("module example.com/m\n\ngo 1.26\n")},
		"m.go":            {Data: []byte("package m\n\nimport \"time\"\n\nvar _ time.Time\n\n" + public)},
		"internal/i/i.go": {Data: []byte("package i\n\n" + internal)},
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDiffReportsOnlyWhatBreaksPrograms(t *testing.T) {
	const wait = "func Wait(time.Duration) {}\n"
	l, released := newLoader(), tree(t, wait, "func Hidden() {}")
	for current, want := range map[string]int{wait: 0, wait + "func Added() {}": 0, "func Wait(time.Time) {}": 1, "": 1} {
		t.Chdir(tree(t, current, ""))
		var out strings.Builder
		if err := diff(t.Context(), l, &out, []string{released}); err != nil || strings.Count(out.String(), "\n") != want {
			t.Errorf("%q: want %d changes, got %q, %v", current, want, out.String(), err)
		}
	}
}

func TestCheckReadsTheBodiesOfOverlaidTests(t *testing.T) {
	l, dir := newLoader(), tree(t, "func Wait(time.Duration) {}", "")
	t.Chdir(dir)
	for call, compiles := range map[string]bool{"m.Wait(1)": true, `m.Wait("1s")`: false, "m.Sleep(1)": false} {
		files := t.TempDir()
		o, _ := json.Marshal(overlay{map[string]string{filepath.Join(dir, "m_test.go"): filepath.Join(files, "old.go")}, []string{"."}})
		err := os.CopyFS(files, fstest.MapFS{
			"old.go":       {Data: []byte("package m_test\n\nimport \"example.com/m\"\n\nfunc Example() { " + call + " }")},
			"overlay.json": {Data: o},
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := check(t.Context(), l, []string{filepath.Join(files, "overlay.json")}); (err == nil) != compiles {
			t.Errorf("%s: %v", call, err)
		}
	}
}
