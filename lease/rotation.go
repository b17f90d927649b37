package lease

import (
	"hash/crc32"
	"math/rand/v2"
)

// shuffledSpread is [Spread], except that the proxies which were never used come in an order that follows from a seed.
type shuffledSpread struct{ seed uint64 }

// rotation returns the policy for Request.Spread.
func (c Config) rotation() Policy {
	if c.RandomStart {
		return shuffledSpread{newRandom().Uint64()}
	}
	return Spread{}
}

func (p shuffledSpread) Rank(s Standing) Rank {
	const unusedRanks = 1 << 32
	rank := Spread{}.Rank(s)
	if rank.B > 0 {
		rank.B += unusedRanks
		return rank
	}
	key := crc32.ChecksumIEEE([]byte(s.Key))
	rank.B = rand.NewPCG(p.seed, uint64(key)).Uint64() % unusedRanks
	return rank
}
