package blame

import "math/bits"

const (
	// A target shows a limit when it has shed floodAfter attempts more than one for every servedPerShed that it has served. Failures by
	// chance, even one in twenty, hardly ever come so close together.
	floodAfter, servedPerShed = 7, 5
	// So many further failures are then taken for that limit: near the right pace they come one by one.
	trustedSheds = 32
	// A target is unsteady while noisyAfter of its last noiseMemory successes, roughly, were followed by a single failure.
	noisyAfter, noiseMemory = 6, 512
)

// outcomes has a bit for each of the last eight attempts, which is set if the attempt was shed. The newest is the lowest.
type outcomes uint8

func (o outcomes) shedOfLast(n int) int { return bits.OnesCount8(uint8(o) << (8 - n)) }

// shedding tells a limit of a target from the failures that it has at any pace. A limit sheds attempts close together.
type shedding struct {
	excess  int // rises by servedPerShed with a failure, and falls by one with a success
	noise   float64
	trusted int // the number of further failures that count as a limit
}

func (s *shedding) serve(address *outcomes) {
	s.excess, s.noise = max(s.excess-1, 0), s.noise*(1-1.0/noiseMemory)
	*address <<= 1
}

// shed notes an attempt, and reports whether it stands alone. For an unsteady target it takes more to show a limit.
func (s *shedding) shed(address *outcomes) (isolated bool) {
	const flood = floodAfter * servedPerShed
	if s.excess < servedPerShed {
		s.noise++
	}
	switch s.excess = min(s.excess+servedPerShed, flood); {
	case s.excess == flood:
		s.trusted, s.noise = trustedSheds, 0
	case s.noise >= noisyAfter:
		s.trusted, isolated = 0, address.shedOfLast(5) < 4
	case s.trusted > 0:
		s.trusted--
	default:
		isolated = address.shedOfLast(2) == 0
	}
	*address = *address<<1 | 1
	return isolated
}
