// Package double has the test doubles that several packages share.
package double

import (
	"context"
	"errors"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// Secrets is a [proxy.Secrets] in memory, in the namespace default and labelled for both uses.
type Secrets struct {
	mu    sync.Mutex
	data  map[string]map[string]secret.Text
	wakes []chan struct{}
}

// Put sets the data of a Secret. Nil removes it.
func (s *Secrets) Put(name string, data map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.data == nil {
		s.data = map[string]map[string]secret.Text{}
	}
	s.data[name] = nil
	for k, v := range data {
		if s.data[name] == nil {
			s.data[name] = map[string]secret.Text{}
		}
		s.data[name][k] = secret.New(v)
	}
	for _, wake := range s.wakes {
		select {
		case wake <- struct{}{}:
		default: // it is awake already
		}
	}
}

// Get implements [proxy.Secrets].
func (s *Secrets) Get(_ context.Context, _, name string) (proxy.Secret, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.data[name] == nil {
		return proxy.Secret{}, proxy.ErrSecretNotFound
	}
	labels := map[string]string{proxy.CloudInitLabel: "true", proxy.CredentialsLabel: "true"}
	return proxy.Secret{Labels: labels, Data: s.data[name]}, nil
}

// Watch implements [proxy.Secrets].
func (s *Secrets) Watch(ctx context.Context, fn func(namespace, name string)) error {
	wake := make(chan struct{}, 1)
	s.mu.Lock()
	s.wakes = append(s.wakes, wake)
	s.mu.Unlock()
	for {
		s.mu.Lock()
		names := slices.Sorted(maps.Keys(s.data))
		s.mu.Unlock()
		for _, name := range names {
			fn("default", name)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-wake:
		}
	}
}

// Unreadable is a store that fails for a while.
type Unreadable struct {
	proxy.Store
	Until time.Time
}

// Get fails before s.Until.
func (s Unreadable) Get(ctx context.Context, k proxy.Key) (*proxy.Proxy, error) {
	if time.Now().Before(s.Until) {
		return nil, errors.New("the disk is on fire")
	}
	return s.Store.Get(ctx, k)
}

// Log is a log that can be read while it is written.
type Log struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write appends to the log.
func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// String returns the log so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Drain returns the log so far, and empties it.
func (l *Log) Drain() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.text.Reset()
	return l.text.String()
}

// Take returns level and message of the lines above debug since the last call.
func (l *Log) Take() (lines []string) {
	for line := range strings.Lines(l.Drain()) {
		m := regexp.MustCompile(`level=(\w+) msg=("[^"]*"|\S+)`).FindStringSubmatch(line)
		if m[1] != "DEBUG" {
			lines = append(lines, m[1]+" "+strings.Trim(m[2], `"`))
		}
	}
	return lines
}

// Pipes is a listener without sockets, so that it works in a synctest bubble.
type Pipes struct {
	port   int
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// NewPipes returns a listener that claims a port of 127.0.0.1 as its address.
func NewPipes(port int) *Pipes {
	return &Pipes{port: port, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Dial returns one end of a pipe once the other is accepted, whatever the address.
func (p *Pipes) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	near, far := net.Pipe()
	if err := p.Put(ctx, far); err != nil {
		return nil, err
	}
	return near, nil
}

// Put waits until c is accepted. A closed listener refuses it.
func (p *Pipes) Put(ctx context.Context, c net.Conn) error {
	select {
	case p.conns <- c:
		return nil
	case <-p.closed:
		return syscall.ECONNREFUSED
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Accept implements [net.Listener].
func (p *Pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// Close implements [net.Listener].
func (p *Pipes) Close() error { p.once.Do(func() { close(p.closed) }); return nil }

// Addr implements [net.Listener].
func (p *Pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: p.port} }
