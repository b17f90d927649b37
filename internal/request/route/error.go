package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/request/blame"
)

// The parties that can fail. Package leasehttp documents them.
const (
	Proxy  = "proxy"
	Target = "target"
	Client = "client"
	Fleet  = "fleet"
)

// Error is a failed request, or a failed read of a response. Package leasehttp documents its fields.
type Error struct {
	By, Doing, Proxy, Target string
	Attempts, Status         int
	Err                      error
	// ProxyStatus is that header of a proxy's refusal.
	ProxyStatus []string

	evidence blame.Evidence
	sign     dial.Sign
	shed     bool // the site may have reset the connection, or kept silent
	inTunnel bool // the sign has come in place of the site's answer
	final    bool // no other proxy can do better
}

// Error returns the failed step and the cause.
func (e *Error) Error() string { return fmt.Sprintf("%s: %v", e.Doing, e.Err) }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// failed completes the description of a failure of the last attempt.
func (r *Route) failed(e Error, cause error) *Error {
	e.Proxy, e.Target, e.Attempts, e.Err = r.last().Proxy, r.request.Target, len(r.attempts), cause
	return &e
}

// dialFailure describes an error of the dialer.
func (a *attempt) dialFailure(err error) Error {
	switch e, _ := errors.AsType[*dial.Error](err); {
	case e.Fault() == dial.Local:
		return Error{By: Client, Doing: "opening a connection"}
	case e.Sign != "":
		return vendorFailure(e)
	case e.Fault() == dial.Unusable && !a.hangsAtLogin(e):
		return Error{By: Proxy, Doing: "opening a connection", Status: e.Status, evidence: blame.Unusable}
	default:
		failure := refusalFailure(e.Status)
		failure.shed = failure.shed || e.Unreachable() || e.Timeout()
		return failure
	}
}

// refusalFailure describes the refusal of a proxy. With a status from 500 on, it says that it could not reach the target.
func refusalFailure(status int) Error {
	e := Error{By: Proxy, Doing: "asking the proxy for the target", Status: status, evidence: blame.Unanswered}
	if status >= http.StatusInternalServerError {
		e.By, e.shed = Target, true
	}
	return e
}

// vendorFailure describes a vendor's own error. It shows no limit of the site.
func vendorFailure(e *dial.Error) Error {
	failure := refusalFailure(e.Status)
	failure.By, failure.sign, failure.shed = Proxy, e.Sign, false
	return failure
}

func abandoned() Error { return Error{By: Client, Doing: "giving up"} }

// TimedOut reports whether an error is a timeout.
func TimedOut(err error) bool {
	var t interface{ Timeout() bool }
	return errors.As(err, &t) && t.Timeout()
}

// cutOff reports whether a connection has ended or fallen silent, as opposed to carrying something wrong.
func cutOff(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return TimedOut(err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || op != nil && op.Op != "remote error" ||
		mentions(err, "stream error", "server closed")
}

// ended reports whether a context has ended. A connection may notice its deadline before the context does.
func ended(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}
