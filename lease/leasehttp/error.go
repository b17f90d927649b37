package leasehttp

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// Party is who failed.
type Party string

const (
	// Proxy failed: it was unreachable, rejected the client or the target, or closed the connection.
	Proxy Party = "proxy"
	// Target failed: the proxy could not reach it, its certificate is invalid, or its response was late or incomplete. Failures
	// of proxy and target cannot always be distinguished; Target means that the proxy showed no fault.
	Target Party = "target"
	// Client failed: the request cannot be sent, its body could not be read, or its context has ended.
	Client Party = "client"
	// Fleet had no proxy for the request. The error wraps the store's error, such as [*lease.NoMatch].
	Fleet Party = "fleet"
)

// Error describes a failed request, or a failed read of a response body.
type Error struct {
	By Party
	// Doing describes the failed step, for display.
	Doing string
	// Proxy is the name of the last proxy that was tried, as namespace/name. Empty where there was none.
	Proxy string
	// Target is what the proxy was leased for.
	Target string
	// Attempts is how many proxies were tried, this one included.
	Attempts int
	// Status is the HTTP status of the proxy's refusal, or 0.
	Status int
	// Err is the cause.
	Err error
}

// Error returns the party, the failed step and the cause.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "leasehttp: the %s failed, %s", e.By, e.Doing)
	if e.Proxy != "" {
		fmt.Fprintf(&b, " through %s", e.Proxy)
	}
	if e.Attempts > 1 {
		fmt.Fprintf(&b, " (attempt %d)", e.Attempts)
	}
	fmt.Fprintf(&b, ": %v", e.Err)
	return b.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Timeout reports whether the error is a timeout, as in [net.Error].
func (e *Error) Timeout() bool { return timedOut(e.Err) }

// refusal is a proxy's answer that is not the target's.
type refusal struct {
	status int
	reason string
}

func (e *refusal) Error() string { return "the proxy answered " + e.reason }

// by returns who failed. With a status from 500 on, a proxy says that it could not reach the target.
func (e *refusal) by() Party {
	if e.status >= http.StatusInternalServerError {
		return Target
	}
	return Proxy
}

// isProxyError reports whether a response is marked as a proxy's error page: by RFC 9209, or as Squid and tinyproxy do.
func isProxyError(resp *http.Response) bool {
	h := resp.Header
	return h.Get("X-Squid-Error") != "" || strings.Contains(h.Get("Proxy-Status"), "error=") ||
		resp.StatusCode >= http.StatusBadRequest && strings.HasPrefix(h.Get("Server"), "tinyproxy/")
}

// silence is the cause of an attempt that timed out without data.
type silence struct{ time.Duration }

func (s silence) Error() string { return fmt.Sprintf("nothing came for %v", s.Duration) }
func (s silence) Timeout() bool { return true }

func timedOut(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}
