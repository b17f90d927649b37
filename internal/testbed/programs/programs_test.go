package programs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// folder creates a directory with programs of these names.
func folder(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestFind(t *testing.T) {
	assets, path := folder(t, "etcd", "kubectl"), folder(t, "etcd", "kubectl", "kubelet")
	t.Setenv(AssetsVariable, assets)
	t.Setenv("PATH", path)
	for _, test := range []struct {
		name  string
		names []string
		dir   string
	}{
		{"the folder of envtest comes first", []string{"etcd", "kubectl"}, assets},
		{"all programs come from one place", []string{"etcd", "kubelet"}, path},
	} {
		t.Run(test.name, func(t *testing.T) {
			found, err := Find(t.Context(), test.names...)
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range test.names {
				if want := filepath.Join(test.dir, name); found[name] != want {
					t.Errorf("%s is at %q, want %q", name, found[name], want)
				}
			}
		})
	}
}

func TestFindNamesWhatIsMissing(t *testing.T) {
	t.Setenv(AssetsVariable, "")
	t.Setenv("PATH", folder(t, "etcd"))
	_, err := Find(t.Context(), "etcd", "kubectl")
	missing, ok := errors.AsType[*MissingError](err)
	if !ok || !slices.Equal(missing.Names, []string{"etcd", "kubectl"}) {
		t.Errorf("the error is %v", err)
	}
}
