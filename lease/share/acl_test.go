package share_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	"github.com/proxyfleet/fleet/lease"
)

// addUser adds a user with the ACL that the manual has for the database or the sentinels. The test fails if the server refuses that
// user anything.
func addUser(t *testing.T, server *valkeytest.Server, of string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/operating/storage.md")
	want(t, nil, err)
	row := regexp.MustCompile("(?m)^. for the " + of + " . `(.+)`").FindSubmatch(page)
	if row == nil {
		t.Fatalf("the manual has no ACL for the %s", of)
	}
	rules := strings.Fields(strings.NewReplacer("NAME", "test", `\|`, "|").Replace(string(row[1])))
	server.Do(append([]string{"ACL", "SETUSER", of, "on", ">password"}, rules...)...)
	t.Cleanup(func() {
		if refusals := server.Do("ACL", "LOG"); refusals != "[]" {
			t.Errorf("refused by the %s: %s", of, refusals)
		}
	})
}

// A shared store uses all commands of the log, and those of the calls.
func TestDocumentedACL(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "password")
	want(t, nil, os.WriteFile(file, []byte("password"), 0o600))
	use := func(t *testing.T, entry *valkeytest.Server, options ...string) {
		url := entry.URL(append(options, valkeytest.LongTerm, "password_file="+file)...)
		_, other, stopHolder := pair(t, strings.Replace(url, "//", "//database@", 1))
		held := acquire(t, other, lease.Request{})
		stopHolder()
		want(t, nil, errorOf(other.Renew(t.Context(), held.ID, 0)))
		want(t, nil, other.Release(t.Context(), held.ID))
	}
	valkeytest.Each(t, func(t *testing.T, program string) {
		engine := valkeytest.Start(t, program).Released()
		addUser(t, engine, "database")
		t.Run("single", func(t *testing.T) { use(t, engine) })
		t.Run("sentinel", func(t *testing.T) {
			sentinel := valkeytest.Start(t, program, "sentinel monitor main 127.0.0.1 "+engine.Port+" 1")
			addUser(t, sentinel, "sentinels")
			sentinel.Do("ACL", "SETUSER", "default", "-sentinel")
			use(t, sentinel, "master_set=main", "sentinel_user=sentinels")
		})
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		primary, replica := valkeytest.StartCluster(t)
		addUser(t, primary.Released(), "database")
		addUser(t, replica, "database")
		use(t, replica, "replicas=1")
	})
}
