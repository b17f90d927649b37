package bytelimit

import (
	"encoding/json"
	"fmt"
	"maps"
	"time"
)

// keepEnded is how long the count of a period outlasts it, for a process whose clock is behind.
const keepEnded = 24 * time.Hour

// counts are what the store holds, by limit and period.
type counts map[string]count

type count struct {
	Until time.Time `json:"until"`
	Bytes int64     `json:"bytes"`
	// Writer is the account that has written last, and Own its part of Bytes. They make a write safe to repeat after an error.
	Writer string `json:"writer"`
	Own    int64  `json:"own"`
}

// reserve returns the stored text with the reservations of a process, and its accounts as they are once that text is durable.
// Without ahead it gives back what was not spent.
func reserve(stored string, before []account, ahead bool, now time.Time) (text string, after []account, err error) {
	all := counts{}
	if stored != "" {
		if err := json.Unmarshal([]byte(stored), &all); err != nil || all == nil {
			return "", nil, fmt.Errorf("the stored counts are damaged, and must be deleted: %.64q", stored)
		}
	}
	maps.DeleteFunc(all, func(_ string, c count) bool { return now.Sub(c.Until) > keepEnded })
	for _, a := range before {
		after = append(after, all.reserve(a, ahead))
	}
	encoded, err := json.Marshal(all)
	return string(encoded), after, err
}

// reserve replaces the part of a count that belongs to an account, and leaves that of the others.
func (all counts) reserve(a account, ahead bool) account {
	key := a.id() + "/" + a.end.Format(time.DateOnly)
	switch c, ok := all[key]; {
	case c.Writer == a.writer:
		a.others = c.Bytes - c.Own
	case ok:
		a.others = max(0, c.Bytes-a.reserved)
	}
	if a.loaded = true; ahead {
		a.reserved = max(a.reserved, a.wanted(a.ahead())) // transfers spend the earlier reservation meanwhile
	} else {
		a.reserved = a.spent
	}
	if sum := a.others + a.reserved; sum != all[key].Bytes {
		all[key] = count{Until: a.end, Bytes: sum, Writer: a.writer, Own: a.reserved}
	}
	return a
}
