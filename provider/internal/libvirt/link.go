package libvirt

import (
	"context"
	"errors"
	"time"
)

// link keeps the shared connection to a host, and dials on demand. After a failed dial it returns that error for as long as the dial
// took, so that a silent host does not occupy the workers of other hosts.
type link struct {
	dial func(context.Context) (*Conn, error)
	// slot is a cancelable lock for the fields below.
	slot chan struct{}
	conn *Conn
	over bool
	// failed is the error of the last dial, which get returns up to until.
	failed error
	until  time.Time
}

func newLink(dial func(context.Context) (*Conn, error)) *link {
	return &link{dial: dial, slot: make(chan struct{}, 1)}
}

// get returns the connection. It waits for another caller's dial until ctx ends.
func (l *link) get(ctx context.Context) (*Conn, error) {
	select {
	case l.slot <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-l.slot }()
	if l.over {
		return nil, &DialError{Reason: ConnectionLost, Err: errors.New("the provider has ended")}
	}
	if l.conn != nil {
		select {
		case <-l.conn.Closed():
		default:
			return l.conn, nil
		}
	}
	began := time.Now()
	if began.Before(l.until) {
		return nil, l.failed
	}
	c, err := l.dial(ctx)
	if err != nil {
		if ctx.Err() == nil { // a caller's timeout is not the host's failure
			now := time.Now()
			l.failed, l.until = err, now.Add(now.Sub(began))
		}
		return nil, err
	}
	l.conn = c
	return c, nil
}

// close closes the connection for good.
func (l *link) close() {
	l.slot <- struct{}{}
	defer func() { <-l.slot }()
	l.over = true
	if l.conn != nil {
		l.conn.Close()
	}
}
