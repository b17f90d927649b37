package backend

import (
	"context"
	"errors"
	"fmt"

	"github.com/proxyfleet/fleet/provider"
)

// Reasons that mean the same at each backend.
const (
	NoCredentials       = "NoCredentials"
	CredentialsRejected = "CredentialsRejected"
	PermissionDenied    = "PermissionDenied"
	AccountChanged      = "AccountChanged"
	InvalidRequest      = "InvalidRequest"
	Unreachable         = "Unreachable"
	BackendError        = "BackendError"
	NotVisible          = "NotVisible"
	Busy                = "Busy"
)

// Errorf returns an error without an operation, which [Finish] adds.
func Errorf(class provider.Class, reason, format string, args ...any) *provider.Error {
	return &provider.Error{Class: class, Reason: reason, Err: fmt.Errorf(format, args...)}
}

// Reason returns the reason of err, or "".
func Reason(err error) string {
	if e, ok := errors.AsType[*provider.Error](err); ok {
		return e.Reason
	}
	return ""
}

// Finish converts the error of a method to a [provider.Error] of op. The end of ctx takes precedence over the failure that it
// caused. It returns nil for nil.
func Finish(ctx context.Context, op string, err error) error {
	if err == nil {
		return nil
	}
	if err := provider.Interrupted(ctx, op); err != nil {
		return err
	}
	e := classified(err)
	e.Op = op
	return &e
}

// classified returns a copy of the [provider.Error] in err. Other errors are those of the network.
func classified(err error) provider.Error {
	if e, ok := errors.AsType[*provider.Error](err); ok {
		return *e
	}
	return provider.Error{Class: provider.ErrTransient, Reason: Unreachable, Err: err}
}

// Status returns the status of a target whose check ended with err.
func Status(ctx context.Context, target string, err error) provider.TargetStatus {
	if err == nil {
		return provider.TargetStatus{Target: target, Ready: true}
	}
	e := classified(err)
	if ctx.Err() != nil {
		e.Reason = provider.Timeout
	}
	return provider.TargetStatus{Target: target, Reason: e.Reason, Message: fmt.Sprint(e.Err)}
}
