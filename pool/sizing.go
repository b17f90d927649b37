package pool

import (
	"fmt"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// sizingInterval is how long the figures of a [Sizing] stay as they are. Each change is a write of the status.
const sizingInterval = 5 * time.Second

// Sizing says why a pool has its size. Its figures are a few seconds old.
type Sizing struct {
	// Cause says what sets the desired number of members, for people.
	Cause string `json:"cause,omitempty"`
	// Working is the number of leases that carry requests.
	Working int `json:"working,omitempty"`
	// Idle is the number of leases that only keep a session or a connection.
	Idle int `json:"idle,omitempty"`
	// Waiting is the number of requests that wait for capacity. Only a pool with demand counts them.
	Waiting int `json:"waiting,omitempty"`
	// WaitingForPace is the number of requests that wait for what a site allows each address. Only a pool with demand counts them.
	WaitingForPace int `json:"waitingForPace,omitempty"`
	// Banned is the number of members that a target has banned.
	Banned int `json:"banned,omitempty"`
	// Since is when the figures last changed.
	Since proxy.Time `json:"since,omitzero"`
}

// explainSize brings the sizing up to date, if that is due.
func (p *plan) explainSize() {
	last := p.status.Sizing
	s := Sizing{Cause: p.sizeCause(), Waiting: p.need.waiting, WaitingForPace: p.need.pace.waiting, Since: last.Since}
	for i := range p.members {
		load := p.members[i].load
		s.Working, s.Idle, s.Banned = s.Working+load.Open-load.Idle, s.Idle+load.Idle, s.Banned+min(1, len(load.Bans))
	}
	if s != last && (p.status.Desired != p.pool.Status.Desired || p.now.Sub(last.Since.Std()) >= sizingInterval) {
		s.Since = proxy.At(p.now)
		p.status.Sizing = s
	}
}

func (p *plan) sizeCause() string {
	switch desired, pace := p.status.Desired, p.need.pace; {
	case p.pool.Deleting, p.invalid != nil, p.spec.Paused:
		return "the pool " + p.next()
	case p.spec.Demand == nil:
		return "replicas sets it"
	case desired == 0:
		return "no request needs a member"
	case p.need.members <= int(*p.spec.Replicas):
		return "replicas is the minimum, and the work needs no more"
	case p.need.work >= desired:
		return fmt.Sprintf("working leases and waiting requests need it, with %d %% of the capacity free", *p.spec.Demand.Free)
	case pace.trying:
		return fmt.Sprintf("the pool tries whether more addresses get more pages from %q", pace.target)
	case pace.members >= desired:
		return fmt.Sprintf("the pages from %q need as many addresses", pace.target)
	}
	return fmt.Sprintf("it is the highest need of the last %v (demand.settle)", p.spec.Demand.Settle)
}
