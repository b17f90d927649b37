package serving

import (
	"container/list"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// minIdle is how long a connection may be without a request before a new one can displace it.
	minIdle = time.Second
	// limitLogInterval is the shortest time between two warnings about the connection limit.
	limitLogInterval = time.Minute
)

// limiter is a listener with a limit on open connections. At the limit, a new connection displaces the one that has been
// idle longest. The HTTP server must report connection states to track.
type limiter struct {
	net.Listener
	limit       int
	log         *slog.Logger
	freed       chan struct{} // signals that a connection has closed
	closed      chan struct{}
	closeOnce   sync.Once
	lastWarning time.Time // used by Accept only

	mu   sync.Mutex
	open map[net.Conn]*list.Element // the element in idle; nil during a request
	idle list.List                  // of idleConn, oldest first
}

type idleConn struct {
	conn  net.Conn
	since time.Time
}

func newLimiter(l net.Listener, limit int, log *slog.Logger) *limiter {
	return &limiter{
		Listener: l, limit: limit, log: log,
		freed: make(chan struct{}, 1), closed: make(chan struct{}), open: map[net.Conn]*list.Element{},
	}
}

// Accept waits for a connection and then for room for it. Only one goroutine may call it.
func (l *limiter) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	for !l.add(conn) {
		l.warn()
		select {
		case <-time.After(l.closeOldestIdle()):
		case <-l.freed:
		case <-l.closed:
			_ = conn.Close()
			return nil, net.ErrClosed
		}
	}
	return conn, nil
}

// Close also ends an Accept that waits for room.
func (l *limiter) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// add counts a new connection, and reports whether there was room for it.
func (l *limiter) add(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) >= l.limit {
		return false
	}
	l.open[conn] = l.idle.PushBack(idleConn{conn, time.Now()})
	return true
}

// closeOldestIdle closes a connection and returns 0, or returns how long it takes at least until one has been idle for minIdle.
func (l *limiter) closeOldestIdle() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	front := l.idle.Front()
	if front == nil {
		return minIdle
	}
	oldest, _ := front.Value.(idleConn)
	if wait := minIdle - time.Since(oldest.since); wait > 0 {
		return wait
	}
	l.idle.Remove(front)
	delete(l.open, oldest.conn)
	_ = oldest.conn.Close()
	return 0
}

// track is the ConnState hook of the HTTP server.
func (l *limiter) track(conn net.Conn, state http.ConnState) {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	element, ok := l.open[conn]
	if !ok { // displaced
		return
	}
	if element != nil {
		l.idle.Remove(element)
	}
	switch state {
	case http.StateNew, http.StateIdle:
		l.open[conn] = l.idle.PushBack(idleConn{conn, time.Now()})
	case http.StateActive:
		l.open[conn] = nil
	case http.StateClosed, http.StateHijacked:
		delete(l.open, conn)
		select {
		case l.freed <- struct{}{}:
		default:
		}
	}
}

// shedding returns a handler that keeps the last eighth of the connections short-lived. Otherwise clients that are never
// idle, or that send their bodies slowly, could hold them all.
func (l *limiter) shedding(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.nearLimit() {
			w.Header().Set("Connection", "close")
			if r.ContentLength != 0 { // without a body, the deadline would cancel the request
				_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(briefTimeout))
			}
		}
		next.ServeHTTP(w, r)
	})
}

func (l *limiter) nearLimit() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.open) > unreserved(l.limit)
}

// unreserved returns how many connections of a limit may be long-lived.
func unreserved(limit int) int { return limit * 7 / 8 }

func (l *limiter) warn() {
	if time.Since(l.lastWarning) >= limitLogInterval {
		l.lastWarning = time.Now()
		l.log.Warn("the connection limit is reached: idle connections are closed to make room", "address", l.Addr().String(), "limit", l.limit)
	}
}
