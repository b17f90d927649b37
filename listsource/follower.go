package listsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// firstRetry is the time after a failed read. It doubles up to the refresh interval.
const firstRetry = 10 * time.Second

// follower is the state of one source. Apart from its atomic fields, only the pass that has set busy uses it.
type follower struct {
	cfg     *Config
	key     proxy.Key
	log     *slog.Logger
	saved   savedCopy
	records records

	busy, reload atomic.Bool
	status       atomic.Pointer[Status]

	origin      *origin // of the last read; nil before it
	list        *list   // in use, or nil
	allowDelete int
	due         time.Time
	retry       time.Duration
	readErr     error
	unpublished bool // the last status could not be written
}

func newFollower(c *Config, k proxy.Key) *follower {
	f := &follower{cfg: c, key: k, log: c.Logger.With("proxySource", k.String()), saved: savedIn(c.Dir, k), allowDelete: c.AllowDelete}
	f.records = records{cfg: c, source: k, leaving: map[string]time.Time{}}
	f.status.Store(&Status{})
	return f
}

// restore uses the saved list, or else one that needs no download.
func (f *follower) restore(ctx context.Context, spec Spec) {
	c, err := f.saved.load()
	if c != nil {
		f.list, err = c.parse(f.key, spec)
	}
	if err != nil {
		f.log.Warn("saved list not used", "err", err)
	}
	if f.list != nil {
		f.records.want(f.list.entries, spec.Template)
	} else if !spec.downloads() {
		f.readIfDue(ctx, spec)
	}
}

// follow is a pass over a declared source.
func (f *follower) follow(ctx context.Context, spec Spec) {
	f.readIfDue(ctx, spec)
	var err error
	if f.list != nil {
		err = f.records.sync(ctx)
	}
	if ctx.Err() != nil {
		return
	}
	err = f.cfg.Sources.UpdateStatus(ctx, f.key, f.report(cmp.Or(f.readErr, err)))
	if err != nil && !f.unpublished {
		f.log.Warn("status of a source not updated", "err", err)
	}
	f.unpublished = err != nil
}

// dissolve is a pass over a removed source. It reports whether nothing of it is left.
func (f *follower) dissolve(ctx context.Context) bool {
	if f.list != nil {
		f.records.want(nil, Template{})
	}
	f.list, f.origin = nil, nil
	err := errors.Join(f.records.sync(ctx), f.saved.remove())
	return ctx.Err() == nil && f.report(err).Leaving == 0 && err == nil
}

// readIfDue reads the list when its time has come, and when the spec or a Secret has changed.
func (f *follower) readIfDue(ctx context.Context, spec Spec) {
	o, err := resolve(ctx, f.cfg.Sources, f.key.Namespace, spec)
	if err != nil {
		f.origin, f.readErr = nil, err
		return
	}
	changed := !reflect.DeepEqual(o, f.origin)
	if !f.reload.Swap(false) && !changed && time.Now().Before(f.due) {
		return
	}
	if f.origin = o; changed && f.list != nil { // the template applies even if the read fails
		f.list.validators = validators{}
		f.records.want(f.list.entries, spec.Template)
	}
	if f.readErr = f.read(ctx); f.readErr == nil {
		f.retry, f.allowDelete = 0, 0
	} else {
		f.retry = min(max(2*f.retry, firstRetry), spec.refresh())
	}
	f.due = time.Now().Add(cmp.Or(f.retry, spec.refresh()))
}

func (f *follower) read(ctx context.Context) error {
	last, spec := cmp.Or(f.list, &list{}), f.origin.Spec
	c, err := f.origin.read(ctx, last.validators)
	if errors.Is(err, errNotModified) {
		if last.time = time.Now(); c != nil {
			last.validators = c.validators
		}
		return nil
	} else if err != nil {
		return err
	}
	next, err := c.parse(f.key, spec)
	if err != nil {
		return err
	}
	if err := next.checkAgainst(last, spec, f.allowDelete); err != nil {
		return err
	}
	if err := f.saved.store(c); err != nil {
		return fmt.Errorf("the list cannot be saved for a restart: %w", err)
	}
	f.list = next
	f.records.want(next.entries, spec.Template)
	f.log.Info("list read", "entries", len(next.entries), "warnings", next.warnings)
	return nil
}

// report updates the status, and logs a problem when it begins, changes or ends.
func (f *follower) report(problem error) Status {
	s := Status{Entries: len(f.records.wanted), Ready: f.records.ready(), Leaving: len(f.records.leaving)}
	if f.list != nil {
		s.LastSuccess, s.Warnings = proxy.At(f.list.time), f.list.warnings
	}
	if problem != nil {
		s.Problem = oneLine(problem)
	}
	switch s.Problem {
	case f.status.Swap(&s).Problem:
	case "":
		f.log.Info("list is current again")
	default:
		f.log.Error("list not updated; the entries stay as they are", "entries", s.Entries, "problem", s.Problem)
	}
	return s
}

func oneLine(err error) string {
	return fmt.Sprintf("%.400s", strings.ReplaceAll(err.Error(), "\n", "; "))
}
