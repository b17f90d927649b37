package libvirt

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	golibvirt "github.com/digitalocean/go-libvirt"
	"golang.org/x/crypto/ssh"
)

// Conn is a connection to one host's libvirtd. Its methods may be called concurrently. The protocol cannot cancel a call, so a context
// that ends during one closes the connection, and other calls fail with [ConnectionLost].
type Conn struct {
	host    Host
	raw     net.Conn
	client  *ssh.Client
	libvirt *golibvirt.Libvirt
	version string
	budgets Budgets
	watch   Watch

	once   sync.Once
	closed chan struct{}
}

// Call identifies an RPC by its name in go-libvirt and its objects.
type Call struct {
	RPC, Host, Domain, Pool, Volume string
	// budget is the timeout of an upload.
	budget time.Duration
}

// Budgets are timeouts that apply in addition to a call's context. Exceeding one closes the connection.
type Budgets struct {
	// Dial bounds a dial: the connection, the handshake and libvirtd's first answers together. Defaults to 10 seconds.
	Dial time.Duration
	// RPC bounds each call but those below. Defaults to no bound.
	RPC time.Duration
	// Start bounds the start of a machine. Defaults to no bound.
	Start time.Duration
	// Seed bounds the upload of a seed. Defaults to no bound.
	Seed time.Duration
	// Image bounds one transfer of an image as a whole. Defaults to 1 hour.
	Image time.Duration
}

// of returns the timeout of a call.
func (b Budgets) of(what Call) time.Duration {
	switch what.RPC {
	case "DomainCreate":
		return b.Start
	case "StorageVolUpload":
		return what.budget
	}
	return b.RPC
}

// Watch is called before each RPC. The RPC uses the returned context, and done receives its error.
type Watch func(ctx context.Context, c Call) (_ context.Context, done func(error))

// Version returns the host's libvirt version.
func (c *Conn) Version() string { return c.version }

// Closed returns a channel that is closed with the connection.
func (c *Conn) Closed() <-chan struct{} { return c.closed }

// Close closes the connection without a request to libvirtd, which may hang.
func (c *Conn) Close() {
	c.once.Do(func() {
		_ = c.raw.Close()
		_ = c.client.Close()
		close(c.closed)
	})
}

// closeWithLibvirt closes the connection when libvirtd has closed it.
func (c *Conn) closeWithLibvirt() {
	<-c.libvirt.Disconnected()
	c.Close()
}

// call makes one call.
func call[T any](ctx context.Context, c *Conn, what Call, send func(*golibvirt.Libvirt) (T, error)) (T, error) {
	done := func(error) {}
	if c.watch != nil {
		what.Host = c.host.Name
		ctx, done = c.watch(ctx, what)
	}
	answer, err := within(ctx, c, c.budgets.of(what), send)
	if err != nil {
		err = &CallError{Call: what, Err: err}
	}
	done(err)
	return answer, err
}

// within makes a call with a timeout, unless budget is zero.
func within[T any](ctx context.Context, c *Conn, budget time.Duration, send func(*golibvirt.Libvirt) (T, error)) (T, error) {
	if budget <= 0 {
		return await(ctx, c, send)
	}
	bound, cancel := context.WithTimeout(ctx, budget)
	defer cancel()
	answer, err := await(bound, c, send)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fmt.Errorf("no answer came within %v: %w", budget, err)
	}
	return answer, err
}

func await[T any](ctx context.Context, c *Conn, send func(*golibvirt.Libvirt) (T, error)) (T, error) {
	var none T
	if err := ctx.Err(); err != nil {
		return none, err
	}
	type result struct {
		answer T
		err    error
	}
	results := make(chan result, 1)
	go func() {
		answer, err := send(c.libvirt)
		results <- result{answer, err}
	}()
	select {
	case r := <-results:
		return r.answer, c.closeIfBroken(r.err)
	case <-ctx.Done():
		c.Close()
		return none, ctx.Err()
	}
}

// closeIfBroken closes the connection if err is a transport error.
func (c *Conn) closeIfBroken(err error) error {
	if err == nil || answered(err) {
		return err
	}
	c.Close()
	return dialError(ConnectionLost, "the connection to libvirtd broke: %w", err)
}

// answered reports whether an error is libvirtd's.
func answered(err error) bool {
	_, ok := errors.AsType[golibvirt.Error](err)
	return ok || errors.Is(err, golibvirt.ErrUnsupported)
}

// act makes a call that has no result.
func act(ctx context.Context, c *Conn, what Call, send func(*golibvirt.Libvirt) error) error {
	_, err := call(ctx, c, what, func(l *golibvirt.Libvirt) (struct{}, error) { return struct{}{}, send(l) })
	return err
}

// CallError is a call that failed.
type CallError struct {
	Call Call
	Err  error
}

// Error returns the call and the cause.
func (e *CallError) Error() string { return fmt.Sprintf("%s: %v", e.Call.RPC, e.Err) }

// Unwrap returns the cause.
func (e *CallError) Unwrap() error { return e.Err }

// Code returns libvirt's number of an error, or 0 when it is not one of libvirt's.
func Code(err error) uint32 {
	e, _ := errors.AsType[golibvirt.Error](err)
	return e.Code
}
