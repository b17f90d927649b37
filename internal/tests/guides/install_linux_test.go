package guides

import (
	"os"
	"slices"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// The commands of the page fetch the module from a Git repository, and its examples pass in the new module.
func TestInstall(t *testing.T) {
	t.Parallel()
	testenv.Installed(t, "git", "git")
	repository, home, outside := clone(t), t.TempDir(), t.TempDir()
	env := []string{
		"URL=file://" + repository, "GIT_CONFIG_GLOBAL=" + home + "/gitconfig", "GIT_ALLOW_PROTOCOL=file",
		"GOMODCACHE=" + moduleCache(t), "GOPROXY=off", "GOSUMDB=off", "GOWORK=off",
		"GOBIN=" + home, "PATH=" + home + ":" + os.Getenv("PATH"), "TMPDIR=" + home,
		"CGO_ENABLED=0", goFlags("-modcacherw -buildvcs=auto"),
	}
	shell := func(dir string, args ...string) string {
		return run(t, dir, "env", slices.Concat(env, []string{"bash", "-e"}, args)...)
	}
	shell(repository, "-c", "git init -q; git add -A; git -c user.name=test -c user.email=test@example.com commit -qm Test; git tag v0.99.0")
	t.Log(shell(outside, script(t, module+"/docs/install.md")))
	t.Log(shell(outside, "-c", `for p in . proxyclient service lease lease/leasehttp gateway; do mkdir -p $p; cp "$0/$p/example_test.go" $p; done
		go test -mod=mod ./...`, repository))
}

// moduleCache returns a module cache with links to the downloaded dependencies, so that the user's cache gets no made-up version
// of this module.
func moduleCache(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	run(t, run(t, module, "go", "env", "GOMODCACHE"), "bash", "-e", "-O", "extglob", "-c", `for d in . cache/download; do
		mkdir -p "$0/$d/github.com"
		ln -s "$PWD/$d"/!(cache|github.com) "$0/$d"
		ln -s "$PWD/$d"/github.com/!(proxyfleet) "$0/$d/github.com"
	done`, dir)
	return dir
}
