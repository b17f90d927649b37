package blame

import (
	"slices"
	"time"

	"github.com/proxyfleet/fleet/internal/limit"
)

const (
	// An interval is clearly slower if it exceeds the mean of the last paceMemory attempts by clearlySlower.
	paceMemory, clearlySlower = 512, 1.1
	// limitAlarm is the evidence that a pace has become too quick, at slowPace or more. A quicker pace has more occasions for a coincidence, and
	// needs more. The crawl TestStalls/noisy-limit fails without that.
	limitAlarm, slowPace = 2, 5 * time.Second
)

// pacedChance measures chance at a site with a limit, whose pace keeps shortening. Only clearly slower attempts count, or else the refusals of a pace
// that is slightly too quick would excuse ever more of themselves. TestSlowLimitKeepsFewRefusals of internal/tests/yield fails without it.
type pacedChance struct {
	limit.Chance
	attempts int
	interval time.Duration // the mean
}

// note takes a page at a pace, or a refusal whose URL is cleared. One that is reported has slowed the pace already.
func (p *pacedChance) note(interval time.Duration, refused, reported bool) {
	p.attempts++
	p.interval += (interval - p.interval) / time.Duration(min(p.attempts, paceMemory))
	if p.IsSettled() && !reported {
		p.Watch(refused, limit.Sample{})
	}
	if float64(interval) >= clearlySlower*float64(p.interval) || (!p.IsSettled() && !reported) {
		p.Measure(refused)
	}
}

// isTooQuick reports whether the evidence is enough. Where refusals have stayed frequent through the slowdowns, coincidences are frequent too.
func (p *pacedChance) isTooQuick(frequent bool) bool {
	if frequent {
		return p.Rise() > chanceAlarm
	}
	quicker := max(slowPace.Seconds()/p.interval.Seconds(), 1)
	return p.Rise() > min(limitAlarm*quicker, chanceAlarm)
}

// confirmIfTooQuick takes a page, and the earlier refusals of its URL. If refusals were far rarer at a slower pace, they are no chance.
func (s *site) confirmIfTooQuick(interval time.Duration, cleared []*refusal) []Refusal {
	if s.slowdown.state == noLimit || interval == 0 {
		return nil
	}
	p := &s.slowdown.atPace
	p.note(interval, false, false)
	for _, r := range cleared {
		if r.interval > 0 && s.limitsWith(r.Kind) {
			p.note(r.interval, true, r.isReported())
		}
	}
	if !p.isTooQuick(s.slowdown.futility.GoesOn()) {
		return nil
	}
	limited := slices.DeleteFunc(slices.Clone(s.since(s.slowdown.confirmed, ofSite)), func(r *refusal) bool { return !r.isCleared() })
	return s.confirmAll(limited, ", far more than at a slower pace")
}
