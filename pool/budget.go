package pool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// Creates counts the creates of one minute.
type Creates struct {
	Count int `json:"count"`
	// Until is when they stop counting towards CreatesPerHour.
	Until proxy.Time `json:"until"`
}

// recentCreates returns the creates that still count.
func (s Status) recentCreates(now time.Time) []Creates {
	return slices.DeleteFunc(slices.Clone(s.Creates), func(c Creates) bool { return !now.Before(c.Until.Std()) })
}

func (s Status) createsLeft(spec *Spec, now time.Time) int {
	left := int(spec.CreatesPerHour)
	for _, c := range s.recentCreates(now) {
		left -= c.Count
	}
	return left
}

func (s Status) budgetMessage(spec *Spec, now time.Time) string {
	text := fmt.Sprintf("the pool has used its %d createsPerHour", spec.CreatesPerHour)
	if recent := s.recentCreates(now); len(recent) > 0 {
		text += fmt.Sprintf("; it gets more at %v", recent[0].Until)
	}
	return text
}

func (p *plan) budgetLimit() note {
	return note{reasonCreatesPerHour, p.status.budgetMessage(&p.spec, p.now)}
}

// PermitCreate is the function of that name for the fleet's configuration. It stores a create in the budget of the proxy's pool, or
// returns why that allows none. It permits all proxies without a pool, and may be called concurrently.
func (c *Controller) PermitCreate(ctx context.Context, member *proxy.Proxy) (refusal string, err error) {
	name := member.Annotations[Annotation]
	if name == "" {
		return "", nil
	}
	c.status.Lock()
	defer c.status.Unlock()
	p, err := c.cfg.Pools.Get(ctx, proxy.Key{Namespace: member.Namespace, Name: name})
	switch {
	case errors.Is(err, proxy.ErrNotFound):
		return "", nil
	case err != nil:
		return "", err
	}
	now, spec := time.Now(), p.Spec.WithDefaults()
	if p.Status.createsLeft(&spec, now) <= 0 {
		return p.Status.budgetMessage(&spec, now), nil
	}
	recent, until := p.Status.recentCreates(now), proxy.At(now.Truncate(time.Minute).Add(time.Hour+time.Minute))
	if len(recent) == 0 || recent[len(recent)-1].Until != until {
		recent = append(recent, Creates{Until: until})
	}
	recent[len(recent)-1].Count++
	p.Status.Creates = recent
	return "", c.cfg.Pools.UpdateStatus(ctx, p)
}
