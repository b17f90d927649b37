package controller

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// failureLog logs when requests begin to fail, and when they succeed again. It logs an unreachable API server once, and other
// errors once for each resource.
type failureLog struct {
	log *slog.Logger
	all string // what is asked for

	mu   sync.Mutex
	errs map[string]error // of the last request for each, where it failed
}

func newFailureLog(log *slog.Logger, all string) *failureLog {
	return &failureLog{log: log, all: all, errs: map[string]error{}}
}

// logResult records the result of a request, and logs it if it differs from the previous one.
func (l *failureLog) logResult(ctx context.Context, about string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, down := l.errs[about], l.down()
	if err == nil {
		delete(l.errs, about)
		l.ended(ctx, about, was)
		return
	}
	l.errs[about] = err
	const fail = "requests to the API server fail, and are made again"
	switch {
	case unreachable(err) && !down:
		l.log.WarnContext(ctx, fail, "about", l.all, "err", withoutURL(err))
	case !unreachable(err) && (was == nil || unreachable(was) || apierrors.ReasonForError(was) != apierrors.ReasonForError(err)):
		l.log.WarnContext(ctx, fail, "about", about, "err", err)
	}
}

// ended logs the end of a failure, if there was one.
func (l *failureLog) ended(ctx context.Context, about string, was error) {
	const succeed = "requests to the API server succeed again"
	switch {
	case unreachable(was) && !l.down():
		l.log.InfoContext(ctx, succeed, "about", l.all)
	case was != nil && !unreachable(was):
		l.log.InfoContext(ctx, succeed, "about", about)
	}
}

// down reports whether a last request did not reach the API server.
func (l *failureLog) down() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(l.errs)), unreachable)
}

// last returns the error of the last request for something.
func (l *failureLog) last(about string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return withoutURL(l.errs[about])
}

// unreachable reports whether a request failed before it reached the API server.
func unreachable(err error) bool {
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok {
		switch status.ErrStatus.Code {
		case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
			return true
		}
		return false
	}
	_, ok := errors.AsType[*url.Error](err)
	return ok
}

// withoutURL strips the URL of the request from an error.
func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}
