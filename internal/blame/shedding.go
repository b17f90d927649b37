package blame

import "math/bits"

// A target is unsteady while noisyAfter of its last noiseMemory attempts, roughly, were shed amid successes.
const noisyAfter, noiseMemory = 4, 256

// outcomes has a bit for each of the last eight attempts, which is set if the attempt was shed. The newest is the lowest.
type outcomes uint8

func (o outcomes) shedOfLast(n int) int { return bits.OnesCount8(uint8(o) << (8 - n)) }

// shedding tells a limit of a target from the failures that it has at any pace. A limit sheds attempts close together.
type shedding struct {
	last  outcomes
	noise float64
}

func (s *shedding) serve(address *outcomes) {
	s.last, *address, s.noise = s.last<<1, *address<<1, s.noise*(1-1.0/noiseMemory)
}

// shed notes an attempt, and reports whether it stands alone. For an unsteady target it takes more to show a limit.
func (s *shedding) shed(address *outcomes) (isolated bool) {
	if s.noise < noisyAfter {
		isolated = address.shedOfLast(2) == 0 && s.last.shedOfLast(8) < 2
	} else {
		isolated = address.shedOfLast(3) < 2 && s.last.shedOfLast(8) < 4
	}
	if s.last, *address = s.last<<1|1, *address<<1|1; isolated {
		s.noise++
	}
	return isolated
}

// limited notes a report. The isolated failures before it may have been the beginning of that limit.
func (s *shedding) limited() { s.noise /= 2 }
