package manifest_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/manifest"
)

func TestWarningOfPlaceholders(t *testing.T) {
	for _, c := range []struct {
		list     string
		rotating bool
		want     string
	}{
		{"http://me-{id}:sesame_{country}@h.test:1", true, ""},
		{"h.test:1-3:me:sesame_{id}", false, "--proxies-rotating"},
		{"h.test:1:me-{sesame}:p", true, "unknown placeholder"},
	} {
		path := filepath.Join(t.TempDir(), "list.txt")
		testenv.Check(t, os.WriteFile(path, []byte(c.list+"\n"), 0o600))
		set, err := manifest.Load(manifest.Sources{Lists: manifest.Lists{Files: []string{path}, Rotating: c.rotating}})
		testenv.Check(t, err)
		if err := errors.Join(set.Warnings...); len(set.Warnings) != min(len(c.want), 1) ||
			err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "sesame")) {
			t.Errorf("%s: the warnings are %v, want %q once and no part of the login", c.list, err, c.want)
		}
	}
}
