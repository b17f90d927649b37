package provider

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Class decides how the fleet handles an error. The set is closed. A class is itself an error, for errors.Is, and its text is the
// value of the metric label.
type Class string

// The classes.
const (
	// ErrNotFound: there is no such instance, or none of ours. From Get only.
	ErrNotFound Class = "not_found"
	// ErrTransient: it may work soon. The fleet tries again, with exponential backoff.
	ErrTransient Class = "transient"
	// ErrQuotaExceeded: the backend has no capacity left. The fleet waits for minutes and counts no failure.
	ErrQuotaExceeded Class = "quota_exceeded"
	// ErrPermanent: an operator must act. The fleet retries rarely, or at once when the inputs change.
	ErrPermanent Class = "permanent"
	// ErrCanceled: the caller gave up. It says nothing about the provider; the fleet neither counts nor reports it.
	ErrCanceled Class = "canceled"
)

// Error returns the class as a word.
func (c Class) Error() string { return string(c) }

// Reasons that several providers use. A provider may add its own stable CamelCase words.
const (
	MissingField     = "MissingField"     // the request omits a field that this provider needs
	UnsupportedField = "UnsupportedField" // the request has a field that this provider cannot honour
	NameTaken        = "NameTaken"        // an instance of that name has other marks
	NotConfigured    = "NotConfigured"    // the place of the ID is not in the configuration
)

// Error describes a failed call of a provider.
type Error struct {
	// Op is the method, in lower case: plan, create, get, delete, list or account.
	Op    string
	Class Class
	// Reason is a stable CamelCase word that refines the class. The condition's message begins with it.
	Reason string
	// RetryAfter is the least time that the fleet waits before it retries. It is zero if the backend named none.
	RetryAfter time.Duration
	// CreateFailed reports whether the backend accepted a create that later failed. From Get only.
	CreateFailed bool
	// NotCreated reports whether the backend has refused the request itself, so that this call has created nothing and never will. From
	// Create only. False is always correct; true lets the fleet give up an ID about which Get cannot ask either.
	NotCreated bool
	// Err is the cause. It holds no secret.
	Err error
}

// Error returns the operation, the reason and the cause.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Op)
	for _, part := range []string{e.Reason, e.cause()} {
		if part != "" {
			b.WriteString(": " + part)
		}
	}
	return b.String()
}

func (e *Error) cause() string {
	switch {
	case e.Err != nil:
		return e.Err.Error()
	case e.Reason == "":
		return string(e.Class)
	}
	return ""
}

// Unwrap returns the class and the cause.
func (e *Error) Unwrap() []error {
	if e.Err == nil {
		return []error{e.Class}
	}
	return []error{e.Class, e.Err}
}

// ClassOf returns the class of the first [Error] in err's tree, [ErrCanceled] for a bare [context.Canceled], "" for nil, and otherwise
// [ErrTransient].
func ClassOf(err error) Class {
	if err == nil {
		return ""
	}
	if class, ok := errors.AsType[Class](err); ok && class != "" {
		return class
	}
	if errors.Is(err, context.Canceled) {
		return ErrCanceled
	}
	return ErrTransient
}

// Missing returns the error for a request without a required field of the spec.
func Missing(op, field string) *Error {
	return &Error{Op: op, Class: ErrPermanent, Reason: MissingField, Err: fmt.Errorf("%s is required by this provider", field)}
}

// Unsupported returns the error for a field of the spec that the provider cannot honour.
func Unsupported(op, field string) *Error {
	return &Error{Op: op, Class: ErrPermanent, Reason: UnsupportedField, Err: fmt.Errorf("%s cannot be honoured by this provider; remove it", field)}
}

// Interrupted returns nil until ctx ends. Then it returns an [ErrCanceled] if ctx was canceled, or an [ErrTransient] if its deadline
// passed. A provider calls it before each request and after a failed one.
func Interrupted(ctx context.Context, op string) error {
	err := ctx.Err()
	if err == nil {
		return nil
	}
	return &Error{Op: op, Class: ClassOf(err), Err: err}
}
