package postgres_test

import (
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	_ "github.com/lib/pq"

	"github.com/proxyfleet/fleet/examples/postgres"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy/storetest"
)

func TestConformance(t *testing.T) {
	db := startServer(t)
	execute := func(t testing.TB, query string) {
		_, err := db.ExecContext(t.Context(), query)
		testenv.Check(t, err)
	}
	open := func(t testing.TB, secrets *storetest.Secrets) storetest.Subject {
		store, err := postgres.Open(t.Context(), db, "crawl", secrets)
		testenv.Check(t, err)
		return storetest.Subject{Store: store, Secrets: secrets}
	}
	storetest.Run(t, storetest.Harness{
		New: func(t testing.TB) storetest.Subject {
			execute(t, "DROP TABLE IF EXISTS proxies")
			return open(t, storetest.NewSecrets())
		},
		Reopen: func(t testing.TB, s storetest.Subject) storetest.Subject {
			return open(t, s.Secrets.(*storetest.Secrets))
		},
		Break: func(t testing.TB, _ storetest.Subject) func() {
			execute(t, "ALTER TABLE proxies RENAME TO hidden")
			return func() { execute(t, "ALTER TABLE hidden RENAME TO proxies") }
		},
	})

	t.Run("an unreadable record fails Open", func(t *testing.T) {
		open(t, storetest.NewSecrets())
		execute(t, `INSERT INTO proxies VALUES ('crawl', 'default', 'damaged', '[]')`)
		if _, err := postgres.Open(t.Context(), db, "crawl", nil); err == nil {
			t.Error("the store has opened without the record")
		}
	})
}

// startServer runs PostgreSQL on a Unix socket until the test ends.
func startServer(t *testing.T) *sql.DB {
	testenv.Long(t)
	dir, err := os.MkdirTemp("", "postgres") //nolint:usetesting // another user must reach it, and a socket's path must be short
	testenv.Check(t, err)
	t.Cleanup(func() { testenv.Check(t, os.RemoveAll(dir)) })
	process := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		const nobody = 65534
		process.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
		testenv.Check(t, os.Chown(dir, nobody, nobody))
	}
	command := func(name string, args ...string) *exec.Cmd {
		if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(debian) > 0 {
			name = debian[0]
		} else {
			name = testenv.Installed(t, name, "postgresql")
		}
		cmd := exec.CommandContext(t.Context(), name, append(args, "-D", filepath.Join(dir, "data"))...)
		cmd.Dir, cmd.SysProcAttr, cmd.Stderr = dir, process, t.Output()
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
		return cmd
	}
	testenv.Check(t, command("initdb", "--no-sync", "--no-locale", "--encoding=UTF8", "--auth=trust", "--username=test").Run())
	server := command("postgres", "-F", "-k", dir, "-h", "", "-p", "5432") // the port only names the socket
	testenv.Check(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // its error is that of the context

	db, err := sql.Open("postgres", "user=test dbname=postgres sslmode=disable port=5432 host="+dir)
	testenv.Check(t, err)
	t.Cleanup(func() { testenv.Check(t, db.Close()) })
	poll.Until(t, "PostgreSQL accepts connections", func() bool { return db.PingContext(t.Context()) == nil })
	return db
}
