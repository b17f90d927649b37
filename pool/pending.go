package pool

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// pendingCreate is a create that the budget has counted, and whose instance has not appeared yet.
type pendingCreate struct {
	pool, member proxy.Key
	uid          string
	former       string // the incarnation in the member's status at the permission
	permitted    time.Time
}

func (c pendingCreate) hasAppeared(m *proxy.Proxy) bool {
	return m.Status.Instance.Incarnation != "" && m.Status.Instance.Incarnation != c.former
}

// pendingCreates holds the pending creates of all pools. A restart loses them, along with the permissions of the reconciler. The zero value
// is ready.
type pendingCreates struct {
	mu    sync.Mutex
	byUID map[string]pendingCreate
}

func (p *pendingCreates) add(c pendingCreate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byUID == nil {
		p.byUID = map[string]pendingCreate{}
	}
	p.byUID[c.uid] = c
}

// remove drops some creates, but not the later ones of their members.
func (p *pendingCreates) remove(creates []pendingCreate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range creates {
		if p.byUID[c.uid] == c {
			delete(p.byUID, c.uid)
		}
	}
}

func (p *pendingCreates) of(pool proxy.Key) (creates []pendingCreate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.byUID {
		if c.pool == pool {
			creates = append(creates, c)
		}
	}
	return creates
}

// countLateCreates moves each create whose instance has appeared to the present minute, and reports whether it has changed the status.
// One permission covers many failed attempts, so the hour would otherwise end too early for its instance.
func (c *Controller) countLateCreates(ctx context.Context, pool proxy.Key, members []proxy.Key) (changed bool, err error) {
	var ended []pendingCreate
	var late []time.Time
	now := time.Now()
	for _, create := range c.pending.of(pool) {
		switch m, err := proxy.Peek(ctx, c.cfg.Members, create.member); {
		case err != nil && !errors.Is(err, proxy.ErrNotFound):
			return false, err
		case err != nil && slices.Contains(members, create.member): // the cache may lack it
		case err != nil || m.UID != create.uid:
			ended = append(ended, create)
		case create.hasAppeared(m):
			ended = append(ended, create)
			if countsUntil(create.permitted) != countsUntil(now) {
				late = append(late, create.permitted)
			}
		}
	}
	if len(late) > 0 {
		err = c.editStatus(ctx, pool, func(p *Pool) (bool, error) {
			for _, permitted := range late {
				p.Status.uncountCreate(permitted)
				p.Status.countCreate("", time.Now())
			}
			return true, nil
		})
	}
	if err != nil {
		return false, err
	}
	c.pending.remove(ended)
	return len(late) > 0, nil
}
