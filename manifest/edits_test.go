package manifest_test

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/proxyfleet/fleet/manifest"
)

func externals(prefix string, n int) string {
	var s strings.Builder
	for i := range n {
		s.WriteString(external(doc(fmt.Sprint(prefix, i), "one")))
	}
	return s.String()
}

func (f *fixture) wantRefused(want bool) {
	f.t.Helper()
	if problems := f.applier.Problems(); (len(problems) > 0) != want {
		f.t.Errorf("problems %q, want some: %v", problems, want)
	}
}

func TestExternalDeletionLimit(t *testing.T) {
	for _, c := range []struct {
		name, before, after string
		refused             bool
		count               int
	}{
		{"all names change", externals("a", 10), externals("b", 10), false, 10},
		{"half", externals("a", 10), externals("b", 5), false, 5},
		{"less than half", externals("a", 11), externals("b", 5), true, 11},
		{"none left", externals("a", 4), "", true, 4},
		{"the last few", externals("a", 3), "", false, 0},
		{"Managed ones do not make up for them", externals("a", 10), docs(10), true, 10},
		{"they do not raise the limit of Managed ones", externals("a", 40) + docs(4), externals("a", 40), true, 44},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, config+c.before, func(t *testing.T, f *fixture) {
				f.run()
				f.edit(config + c.after)
				f.count(c.count)
				f.wantRefused(c.refused)
			})
		})
	}
}

func TestProblemsLastUntilTheEditIsUndone(t *testing.T) {
	bubble(t, docs(1), func(t *testing.T, f *fixture) {
		store := f.faulty()
		f.run()
		f.wantRefused(false)
		store.set(faults{put: errors.New("disk full")})
		f.edit(docs(2))
		f.wantRefused(true)
		f.edit("broken")
		store.set(faults{})
		f.polls(5)
		f.count(2)
		f.wantRefused(true)
		f.edit(docs(2))
		f.wantRefused(false)
	})
}

func TestReloadDoesNotWaitForAPoll(t *testing.T) {
	bubble(t, docs(1), func(t *testing.T, f *fixture) {
		f.run()
		f.write(docs(2))
		f.applier.Reload()
		synctest.Wait()
		f.count(2)
		f.edit("broken")
		f.wantError()
		f.applier.Reload()
		f.polls(5)
		f.wantError()
	})
}

func TestCheckChangesNothing(t *testing.T) {
	f := newFixture(t, docs(10))
	if err := f.apply(); err != nil {
		t.Fatal(err)
	}
	for n, refused := range map[int]bool{2: true, 12: false} {
		f.write(docs(n))
		set, err := manifest.Load(manifest.Sources{Files: []string{f.file}})
		if err != nil {
			t.Fatal(err)
		}
		if err := f.applier.Check(t.Context(), set); (err != nil) != refused {
			t.Errorf("%d proxies: %v", n, err)
		}
		f.count(10)
	}
}

func TestChangedPasswordCountsAsAChange(t *testing.T) {
	proxies := withSecret("a", "s") + withSecret("b", "s") + doc("c", "one")
	bubble(t, proxies+secretDoc("s", "old"), func(t *testing.T, f *fixture) {
		f.run()
		f.edit(proxies + secretDoc("s", "new"))
		if got := f.log.Drain(); !strings.Contains(got, `"changed":2`) || !strings.Contains(got, `"changedSecrets":1`) {
			t.Errorf("log: %s", got)
		}
	})
}

func TestWarningsAreLogged(t *testing.T) {
	bubble(t, doc("a", "one, attributes: {n: x}"), func(t *testing.T, f *fixture) {
		f.run()
		f.polls(5)
		if got := f.logged(slog.LevelWarn); len(got) != 1 {
			t.Errorf("warnings: %q", got)
		}
	})
}

func TestLargeSecretsDirIsReadLessOften(t *testing.T) {
	bubble(t, docs(1), func(t *testing.T, f *fixture) {
		f.secretsDir = t.TempDir()
		for i := range 2000 {
			writeFile(t, filepath.Join(f.secretsDir, "default", "many", fmt.Sprint(i)), "")
		}
		password := filepath.Join(f.secretsDir, "default", "s", "password")
		writeFile(t, password, "first")
		f.run()
		f.polls(1)
		writeFile(t, password, "second")
		f.polls(2)
		f.password("s", "first")
		f.polls(3)
		f.password("s", "second")

		// An edit of a document never meets old Secrets.
		writeFile(t, password, "third")
		f.write(docs(2))
		f.polls(2)
		f.count(2)
		f.password("s", "third")
	})
}
