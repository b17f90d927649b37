// Package testenv has what the tests of several packages need: programs, clusters, and the rule for when they are missing.
package testenv

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/cluster"
	"github.com/proxyfleet/fleet/internal/testbed/programs"
)

// Unavailable skips a test whose prerequisite is missing, with the reason. With CI=true it fails the test.
func Unavailable(t testing.TB, why error) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// Long skips a test under go test -short, because it starts another program or takes seconds. [Cluster], [Program] and [Installed] call it.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short: the test starts another program or takes seconds")
	}
}

// Check ends a test when err is not nil: as [Unavailable] does if programs are missing or root is needed, and as a failure otherwise.
func Check(t testing.TB, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if _, missing := errors.AsType[*programs.MissingError](err); missing || errors.Is(err, cluster.ErrNodeUnavailable) {
		Unavailable(t, err)
	}
	t.Fatal(err)
}

// Cluster starts a Kubernetes cluster that ends with the test.
func Cluster(t testing.TB, config cluster.Config) *cluster.Cluster {
	t.Helper()
	Long(t)
	c, err := cluster.Start(t.Context(), config)
	Check(t, err)
	t.Cleanup(c.Close)
	return c
}

// Program returns the path of one of the programs that package programs finds.
func Program(t testing.TB, name string) string {
	t.Helper()
	Long(t)
	found, err := programs.Find(t.Context(), name)
	Check(t, err)
	return found[name]
}

// Installed returns the path of a program that a Debian package installs: name is looked up on PATH, or is the path itself.
func Installed(t testing.TB, name, debianPackage string) string {
	t.Helper()
	Long(t)
	path, err := exec.LookPath(name)
	if err != nil {
		Unavailable(t, fmt.Errorf("install the package %s to run this test: %w", debianPackage, err))
	}
	return path
}
