package blame

import "math/bits"

// A target is unsteady while noisyAfter of its last noiseMemory attempts, roughly, were shed amid successes.
const noisyAfter, noiseMemory = 4, 256

// A target shows a limit when it first sheds clustered attempts, and again whenever it has served calmAfter in a row since. Its next
// few failures are then taken for that limit: near the right pace they come one by one.
const clustered, calmAfter, trustedSheds = 3, 64, 6

// outcomes has a bit for each of the last eight attempts, which is set if the attempt was shed. The newest is the lowest.
type outcomes uint8

func (o outcomes) shedOfLast(n int) int { return bits.OnesCount8(uint8(o) << (8 - n)) }

// shedding tells a limit of a target from the failures that it has at any pace. A limit sheds attempts close together.
type shedding struct {
	last  outcomes
	noise float64

	limits  bool // it has shed clustered attempts
	served  int  // in a row
	trusted int  // the number of further failures that count as a limit
}

func (s *shedding) serve(address *outcomes) {
	s.last, *address, s.noise = s.last<<1, *address<<1, s.noise*(1-1.0/noiseMemory)
	if s.served++; s.limits && s.served >= calmAfter {
		s.trusted = trustedSheds
	}
}

// shed notes an attempt, and reports whether it stands alone. For an unsteady target it takes more to show a limit.
func (s *shedding) shed(address *outcomes) (isolated bool) {
	if !s.limits && s.last.shedOfLast(8) >= clustered-1 {
		s.limits, s.trusted = true, 2*trustedSheds
	}
	switch {
	case s.trusted > 0:
		s.trusted--
	case s.noise < noisyAfter:
		isolated = address.shedOfLast(2) == 0 && s.last.shedOfLast(8) < clustered-1
	default:
		isolated = address.shedOfLast(3) < 2 && s.last.shedOfLast(8) < 4
	}
	if s.last, *address, s.served = s.last<<1|1, *address<<1|1, 0; isolated {
		s.noise++
	}
	return isolated
}

// limited notes a report. The isolated failures before it may have been the beginning of that limit.
func (s *shedding) limited() { s.noise /= 2 }
