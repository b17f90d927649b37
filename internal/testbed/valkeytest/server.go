// Package valkeytest runs Valkey and Redis for tests, makes them fail, and has crawlers that notice doubled and lost leases.
package valkeytest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/valkey-io/valkey-go"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// The programs that [Start] runs.
const (
	Valkey = "valkey-server"
	Redis  = "redis-server"
)

// Server is an engine on loopback that ends with its test.
type Server struct {
	// Port is where it listens.
	Port string

	t            testing.TB
	program, dir string
	cmd          *exec.Cmd
}

// Each runs a parallel subtest for each program.
func Each(t *testing.T, test func(t *testing.T, program string)) {
	for _, program := range []string{Valkey, Redis} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			test(t, program)
		})
	}
}

// Start starts a program with further lines of configuration, as a sentinel if they are a sentinel's. By default it stores nothing.
func Start(t testing.TB, program string, config ...string) *Server {
	t.Helper()
	s := &Server{Port: FreePort(t), t: t, program: program, dir: t.TempDir()}
	text := fmt.Sprintf("bind 127.0.0.1\nport %s\nlogfile log\nsave \"\"\nrepl-diskless-sync-delay 0\n%s\n", s.Port, strings.Join(config, "\n"))
	s.check(os.WriteFile(filepath.Join(s.dir, "server.conf"), []byte(text), 0o600))
	s.cmd = &exec.Cmd{Args: []string{s.path(), "server.conf"}}
	if strings.Contains(text, "\nsentinel ") {
		s.cmd.Args = append(s.cmd.Args, "--sentinel")
	}
	t.Cleanup(s.Kill)
	s.Restart()
	return s
}

func (s *Server) path() string {
	if s.program == Redis {
		return testenv.Installed(s.t, Redis, "redis-server")
	}
	return testenv.Program(s.t, Valkey)
}

// FreePort returns an unused port below the range of outgoing connections, so that it stays free while its server is down.
// A UDP socket with the same number reserves it against other tests, also those of other processes.
func FreePort(t testing.TB) (port string) {
	t.Helper()
	poll.Until(t, "a free port", func() bool {
		port = strconv.Itoa(12000 + rand.IntN(18000))
		reserved, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:"+port)
		if err != nil {
			return false
		}
		t.Cleanup(func() { _ = reserved.Close() })
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:"+port)
		return err == nil && l.Close() == nil
	})
	return port
}

// URL returns the URL of the log "test", with options such as "term=1s".
func (s *Server) URL(options ...string) string {
	return "valkey://127.0.0.1:" + s.Port + "/test?" + strings.Join(options, "&")
}

// LongTerm is an option of a URL with which neither a call nor a term ends while a loaded machine stalls for seconds.
const LongTerm = "term=10s"

// Released marks the log "test" as released, so that its first holder does not wait for a term. It returns s.
func (s *Server) Released() *Server {
	s.t.Helper()
	s.Do("SET", "{test}:holder", "released")
	return s
}

// Limit sets maxmemory to the memory in use plus room, which may be negative.
func (s *Server) Limit(room int) {
	s.t.Helper()
	_, info, _ := strings.Cut(s.Do("INFO", "memory"), "used_memory:")
	var used int
	_, err := fmt.Sscan(info, &used)
	s.check(err)
	s.Do("CONFIG", "SET", "maxmemory", strconv.Itoa(used+room))
}

// Kill ends the server as kill -9 does.
func (s *Server) Kill() {
	if s.cmd.Process != nil {
		_ = s.cmd.Process.Kill() // it may have ended before
		_ = s.cmd.Wait()
	}
}

// Signal sends the server a signal.
func (s *Server) Signal(signal os.Signal) { s.check(s.cmd.Process.Signal(signal)) }

// Restart kills the server and starts it again with its files.
func (s *Server) Restart() {
	s.t.Helper()
	s.Kill()
	s.cmd = &exec.Cmd{Path: s.cmd.Args[0], Args: s.cmd.Args, Dir: s.dir}
	s.check(s.cmd.Start())
	s.Await("PONG", "PING")
}

// Replica starts a replica, and returns when it has the server's data.
func (s *Server) Replica() *Server {
	s.t.Helper()
	replica := Start(s.t, s.program, "replicaof 127.0.0.1 "+s.Port)
	replica.Await("master_link_status:up", "INFO", "replication")
	return replica
}

// StartCluster starts a Valkey cluster of two nodes.
func StartCluster(t testing.TB) (primary, replica *Server) {
	t.Helper()
	bus := FreePort(t)
	primary = Start(t, Valkey, "cluster-enabled yes", "cluster-port "+bus)
	replica = Start(t, Valkey, "cluster-enabled yes", "cluster-port "+FreePort(t))
	primary.Do("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	replica.Do("CLUSTER", "MEET", "127.0.0.1", primary.Port, bus)
	replica.Await("OK", "CLUSTER", "REPLICATE", primary.Do("CLUSTER", "MYID"))
	replica.Await("master_link_status:up", "INFO", "replication")
	primary.Await("cluster_state:ok", "CLUSTER", "INFO")
	return primary, replica
}

// Do runs a command, and returns its answer as text.
func (s *Server) Do(command ...string) string {
	s.t.Helper()
	answer, err := s.do(command)
	s.check(err)
	return answer
}

// Await repeats a command until its answer contains a text.
func (s *Server) Await(want string, command ...string) {
	s.t.Helper()
	poll.Until(s.t, fmt.Sprintf("%q in the answer to %v", want, command), func() bool {
		answer, err := s.do(command)
		return err == nil && strings.Contains(answer, want)
	})
}

func (s *Server) do(command []string) (string, error) {
	client, err := valkey.NewClient(valkey.ClientOption{InitAddress: []string{"127.0.0.1:" + s.Port}, ForceSingleClient: true,
		DisableCache: true, DisableRetry: true, PipelineMultiplex: -1, ReadBufferEachConn: 4096, WriteBufferEachConn: 4096})
	if err != nil {
		return "", err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), poll.Patience)
	defer cancel()
	answer, err := client.Do(ctx, client.B().Arbitrary(command...).Build()).ToAny()
	return fmt.Sprint(answer), err
}

func (s *Server) check(err error) {
	s.t.Helper()
	if err != nil {
		log, _ := os.ReadFile(filepath.Join(s.dir, "log"))
		s.t.Fatalf("%s: %v\n%s", s.program, err, log)
	}
}

// Long reports whether tests run their long forms, as they do in make test-slow.
func Long() bool { return os.Getenv("OUTAGES") != "" }
