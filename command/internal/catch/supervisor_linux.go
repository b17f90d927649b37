package catch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// check returns the reason why connections cannot be caught on this system, or nil.
func check() (err error) {
	if nativeABI().arch == 0 {
		return errors.New("it needs amd64 or arm64, not " + runtime.GOARCH)
	}
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return errors.New("it needs the /proc of this process")
	}
	if scope := ptraceScope(); scope == "3" || scope == "2" && !mayTraceAll() {
		return fmt.Errorf("kernel.yama.ptrace_scope is %s, which hides the addresses that the command connects to; it needs 0 or 1", scope)
	}
	onSpareThread(func() {
		var calls *os.File
		if calls, err = confine(); err != nil {
			return
		}
		defer calls.Close()
		if answer := (call{calls: calls}).replaceSocket(int(calls.Fd()), 0); !errors.Is(answer, unix.ENOENT) { // there is no such call
			err = fmt.Errorf("it needs Linux 5.9 or later: %w", answer)
		}
	})
	return err
}

// ptraceScope returns the setting of Yama, or "" without it.
func ptraceScope() string {
	scope, _ := os.ReadFile("/proc/sys/kernel/yama/ptrace_scope")
	return strings.TrimSpace(string(scope))
}

func mayTraceAll() bool {
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[0].Effective&(1<<unix.CAP_SYS_PTRACE) != 0
}

// supervisor answers the calls of the confined processes.
type supervisor struct {
	*Catcher
	loopback loopback
	peers    peers
	running  sync.WaitGroup
}

func supervise(c *Catcher, f func()) error {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return err
	}
	s := &supervisor{Catcher: c, loopback: loopback{TCPListener: l}}
	defer s.running.Wait()
	defer l.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	defer adoptOrphans()()
	onSpareThread(func() {
		var calls *os.File
		if calls, err = confine(); err != nil {
			return
		}
		wakeAtOnce(calls)
		s.running.Go(func() { s.receive(ctx, calls) })
		defer func() {
			stop()
			_, _, _ = unix.Syscall(unix.SYS_CONNECT, 0, 0, 0) // wakes receive, and fails
		}()
		f()
	})
	return err
}

// adoptOrphans makes this process the parent of descendants whose own has ended. Yama would hide their addresses otherwise.
func adoptOrphans() (undo func()) {
	var before int32
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, unix.PR_GET_CHILD_SUBREAPER, uintptr(unsafe.Pointer(&before)), 0)
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	return func() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, uintptr(before), 0, 0, 0) }
}

// receive serves calls until one comes after the end of ctx. Without the file, the kernel lets each call fail.
func (s *supervisor) receive(ctx context.Context, calls *os.File) {
	defer calls.Close()
	for {
		c, err := nextCall(calls)
		if err != nil || ctx.Err() != nil {
			return
		}
		s.running.Go(func() { s.decide(ctx, c) })
	}
}

func (s *supervisor) decide(ctx context.Context, c call) {
	switch {
	case c.arch != nativeABI().arch:
		s.fail(c, errors.New("it is a 32-bit program"))
	case c.number == unix.SYS_GETPEERNAME:
		s.servePeerName(c)
	default:
		s.serveConnect(ctx, c)
	}
}

// servePeerName shows a caught socket the address that it was meant for. HTTP/2 in Node takes the port of its origin from there.
func (s *supervisor) servePeerName(c call) {
	var stat unix.Stat_t
	if unix.Stat(c.path("fd/%d", c.fd()), &stat) == nil && stat.Mode&unix.S_IFMT == unix.S_IFSOCK {
		if peer := s.peers.get(stat.Ino); peer != nil && c.writeAddress(peer) {
			c.answer(0)
			return
		}
	}
	c.proceed()
}

func (s *supervisor) serveConnect(ctx context.Context, c call) {
	address, err := c.readAddress()
	if err == nil {
		to := address.parse()
		if !to.IsValid() || s.direct.has(ctx, to) {
			c.proceed()
			return
		}
		err = s.divert(ctx, c, to)
	}
	if errno, ok := err.(unix.Errno); ok { //nolint:errorlint // a bare number is the answer, and a wrapped one a failure of this process
		c.answer(errno)
	} else {
		s.fail(c, err)
	}
}

// fail ends a call that cannot be served.
func (s *supervisor) fail(c call, err error) {
	if name := c.program(); c.waits() {
		s.refuse("--catch-direct has refused a connection of %q: %v", name, err)
	}
	c.answer(unix.EACCES)
}

// divert serves a connect to a public address. It returns the answer as a bare [unix.Errno], which is 0 for success.
func (s *supervisor) divert(ctx context.Context, c call, to netip.AddrPort) error {
	sock, err := socketOf(c)
	switch {
	case err != nil:
		return err
	case !sock.isTCP(): // without a warning: getaddrinfo connects UDP sockets to sort addresses
		return unix.ENETUNREACH
	case s.peers.get(sock.inode) != nil: // some programs learn the result of a call by repeating it
		return unix.Errno(0)
	case s.waiting.Load() >= maxWaiting:
		return fmt.Errorf("%d connections wait for the gateway", maxWaiting)
	}
	conn, err := s.connect(sock, to)
	if err != nil {
		return err
	}
	s.running.Go(func() { s.serve(ctx, conn, to) })
	if sock.flags&unix.O_NONBLOCK != 0 {
		return unix.EINPROGRESS
	}
	return unix.Errno(0)
}

// connect connects the socket of a call to this process, and returns the other end.
func (s *supervisor) connect(sock socket, to netip.AddrPort) (conn net.Conn, err error) {
	fd, borrowed := sock.borrow()
	if !borrowed {
		if fd, err = sock.imitate(); err != nil {
			return nil, err
		}
	}
	defer func() { _ = unix.Close(fd) }()
	if !sock.waits() {
		return nil, unix.EINTR
	}
	if conn, err = s.loopback.connect(fd, sock.is6()); err != nil {
		return nil, err
	}
	if !borrowed {
		if err := sock.replaceSocket(fd, sock.flags&unix.O_CLOEXEC); err != nil {
			_ = conn.Close()
			return nil, os.NewSyscallError("seccomp", err)
		}
	}
	s.peers.set(inodeOf(fd), newSockaddr(to, sock.is6()))
	return conn, nil
}
