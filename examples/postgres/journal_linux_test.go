package postgres_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/lib/pq"

	"github.com/proxyfleet/fleet/examples/postgres"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/proxy/storetest"
)

func TestConformance(t *testing.T) {
	db, _ := startServer(t)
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

func create(ctx context.Context, store *proxy.Memory, name string) error {
	spec := proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: "192.0.2.1", Port: 80}}
	_, err := store.Put(ctx, proxy.Key{Namespace: "default", Name: name}, proxy.Declaration{Spec: spec}, "test")
	return err
}

func TestUserWithoutTheRightToCreate(t *testing.T) {
	admin, dsn := startServer(t)
	_, err := postgres.Open(t.Context(), admin, "crawl", nil)
	testenv.Check(t, err)
	_, err = admin.ExecContext(t.Context(), `REVOKE CREATE ON SCHEMA public FROM PUBLIC;
		CREATE ROLE crawler LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON proxies TO crawler`)
	testenv.Check(t, err)
	db, err := sql.Open("postgres", dsn+" user=crawler")
	testenv.Check(t, err)
	defer db.Close()
	store, err := postgres.Open(t.Context(), db, "crawl", nil)
	testenv.Check(t, err)
	testenv.Check(t, create(t.Context(), store, "one"))
}

// stalling is a dialer whose connections hold a statement with the word "late" back until resume is closed.
type stalling struct{ resume chan struct{} }

func (s stalling) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	return stalledConn{conn, s}, err
}

func (s stalling) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return s.Dial(network, address)
}

type stalledConn struct {
	net.Conn
	stalling
}

func (c stalledConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("late")) {
		<-c.resume
	}
	return c.Conn.Write(p)
}

// A write on a silent connection fails, the next one works, and the failed one has no effect when it arrives after all.
func TestSilentConnection(t *testing.T) {
	admin, dsn := startServer(t)
	connector, err := pq.NewConnector(dsn)
	testenv.Check(t, err)
	network := stalling{make(chan struct{})}
	connector.Dialer(network)
	db := sql.OpenDB(connector)
	defer db.Close()
	store, err := postgres.Open(t.Context(), db, "crawl", nil)
	testenv.Check(t, err)

	rescue := time.AfterFunc(poll.Patience, func() { close(network.resume) })
	if err := create(t.Context(), store, "late"); !rescue.Stop() || !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("the write has not timed out: %v", err)
	}
	testenv.Check(t, create(t.Context(), store, "next"))
	close(network.resume)
	poll.Until(t, "the late write ends", func() bool { return db.Stats().InUse == 0 })
	var names string
	testenv.Check(t, admin.QueryRowContext(t.Context(), "SELECT string_agg(name, ' ') FROM proxies").Scan(&names))
	if names != "next" {
		t.Errorf("the table has %q", names)
	}
}

// startServer runs PostgreSQL on a Unix socket until the test ends.
func startServer(t *testing.T) (_ *sql.DB, dsn string) {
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

	dsn = "user=test dbname=postgres sslmode=disable port=5432 host=" + dir
	db, err := sql.Open("postgres", dsn)
	testenv.Check(t, err)
	t.Cleanup(func() { testenv.Check(t, db.Close()) })
	poll.Until(t, "PostgreSQL accepts connections", func() bool { return db.PingContext(t.Context()) == nil })
	return db, dsn
}
