package pool

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// act carries out a decision, and returns the first error. It writes the status first, so a pass with an outdated pool changes no
// member. A member that cannot be changed does not hold up the others.
func (c *Controller) act(ctx context.Context, f *facts, d decision, s *state) error {
	switch {
	case d.remove:
		return c.cfg.Pools.Remove(ctx, f.pool)
	case !d.acts() && !f.pool.Unclaimed && reflect.DeepEqual(d.status, f.pool.Status):
		return nil
	}
	if err := c.writeStatus(ctx, f.pool, d.status); err != nil {
		return err
	}
	w := writes{log: c.cfg.Logger.With("pool", f.pool.Key)}
	for _, m := range d.delete {
		w.try(ctx, "member deleted", m.Name, func() error { return c.cfg.Members.DeleteUnchanged(ctx, m.Proxy) }, "openLeases", m.load.Open)
	}
	for _, m := range d.drain {
		s.finder.noteDrain(m)
		w.try(ctx, "member draining", m.Name, func() error {
			err := c.drain(ctx, f, m)
			if m.refused && errors.Is(err, proxy.ErrConflict) {
				c.uncountRefusal(ctx, f.pool.Key)
			}
			return err
		}, "cause", m.due)
	}
	for _, m := range d.update {
		w.try(ctx, "member edited", m.Name, func() error { return c.edit(ctx, f, s, m) })
	}
	for _, at := range d.create {
		s.counted = time.Time{}
		w.try(ctx, "member added", at.name, func() error { return c.add(ctx, f, s, at, d.takenBack[at.name]) })
	}
	if len(d.takenBack) > 0 {
		w.log.WarnContext(ctx, "the pool uses existing instances that it had no record of; if another fleet has them, choose another fleetID", "instances", len(d.takenBack))
	}
	return w.err
}

// writes are the changes of members in one pass.
type writes struct {
	log      *slog.Logger
	progress bool
	err      error // the first
}

// try makes a change. One that the end of a pass interrupts is no failure if others have succeeded: a large pool takes several passes.
func (w *writes) try(ctx context.Context, event, member string, do func() error, args ...any) {
	if ctx.Err() != nil {
		return
	}
	switch err := do(); {
	case err == nil:
		w.progress = true
		w.log.InfoContext(ctx, event, append([]any{"member", member}, args...)...) //nolint:sloglint // each event is a literal in act
	case ctx.Err() == nil || !w.progress:
		w.err = cmp.Or(w.err, err)
	}
}

// writeStatus replaces the status of a pool, unless more than its creates have changed since it was read. For a status with
// reservations those must not have changed either, or a create could be set aside that is spent already.
func (c *Controller) writeStatus(ctx context.Context, read *Pool, status Status) error {
	err := c.editStatus(ctx, read.Key, func(p *Pool) (bool, error) {
		expected := *read
		if expected.Version = p.Version; len(status.Reserved) == 0 {
			expected.Status.Creates, status.Creates = p.Status.Creates, p.Status.Creates
		}
		if !reflect.DeepEqual(&expected, p) {
			return false, proxy.ErrConflict
		}
		p.Status = status
		return true, nil
	})
	if err != nil {
		return err
	}
	if limit := status.Condition(Limited); limit.Status == proxy.True && limit.Reason != read.Status.Condition(Limited).Reason {
		c.cfg.Logger.WarnContext(ctx, "pool limited", "pool", read.Key, "reason", limit.Reason, "message", limit.Message)
	}
	return nil
}

// uncountRefusal corrects the status for a banned member that stays, and that the next pass counts again. If that fails too, the
// series of replacements stops earlier.
func (c *Controller) uncountRefusal(ctx context.Context, key proxy.Key) {
	_ = c.editStatus(ctx, key, func(p *Pool) (bool, error) {
		p.Status.Bans.Refused--
		return p.Status.Bans.Refused >= 0, nil
	})
}

func (c *Controller) add(ctx context.Context, f *facts, s *state, at placement, takenBack bool) error {
	c.recovery.release(proxy.Key{Namespace: f.pool.Namespace, Name: at.name})
	want := f.spec.memberSpec(f.pool.Name, at.zone)
	return c.declare(ctx, f, s, at.name, want, want, takenBack)
}

func (c *Controller) edit(ctx context.Context, f *facts, s *state, m *member) error {
	want := f.spec.memberSpec(f.pool.Name, m.zone())
	return c.declare(ctx, f, s, m.Name, m.withStoredShape(want), want, m.Annotations[takenBackAnnotation] != "")
}

// declare sends the spec of a member, and notes how the result differs from the one that the template asks for.
func (c *Controller) declare(ctx context.Context, f *facts, s *state, name string, sent, want proxy.Spec, takenBack bool) error {
	d := proxy.Declaration{Spec: sent, Annotations: map[string]string{Annotation: f.pool.Name}}
	if takenBack {
		d.Annotations[takenBackAnnotation] = "true"
	}
	stored, err := c.cfg.Members.Put(ctx, proxy.Key{Namespace: f.pool.Namespace, Name: name}, d, f.pool.MemberSource())
	if err != nil {
		return err
	}
	if !stored.Draining() { // a drain may begin before the next pass
		s.watched[stored.UID] = true
	}
	return c.noteAlteration(ctx, stored, want)
}

func (c *Controller) drain(ctx context.Context, f *facts, m *member) error {
	p := *m.Proxy
	p.Annotations = map[string]string{}
	maps.Copy(p.Annotations, m.Annotations)
	p.Annotations[proxy.DrainAnnotation] = proxy.At(time.Now().Add(time.Duration(f.spec.DrainTimeout) + time.Second - 1)).String()
	_, err := c.cfg.Members.UpdateMeta(ctx, &p)
	return err
}
