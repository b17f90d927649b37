package traffic

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A banRule bans an address that has exceeded a limit. The zero value bans none.
type banRule struct {
	after  int // excess requests
	length time.Duration
	// quota is how many requests an address may make in a window as long as a ban. It defaults to
	// none, which leaves the limit to nginx.
	quota int
	// firewall rejects the connections of a banned address. Otherwise it gets a challenge page.
	firewall bool
}

// A jail applies a banRule. It is safe for concurrent use.
type jail struct {
	banRule

	mu       sync.Mutex
	excesses map[string]int
	until    map[string]time.Time
	windows  map[string]quotaWindow
	count    int
}

type quotaWindow struct {
	end  time.Time
	used int
}

func newJail(rule banRule) *jail {
	return &jail{banRule: rule, excesses: map[string]int{}, until: map[string]time.Time{}, windows: map[string]quotaWindow{}}
}

// exceedsQuota counts a request, and reports whether it is above the quota.
func (j *jail) exceedsQuota(address string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	w := j.windows[address]
	if !time.Now().Before(w.end) {
		w = quotaWindow{end: time.Now().Add(j.length)}
	}
	w.used++
	j.windows[address] = w
	return j.quota > 0 && w.used > j.quota
}

// noteExcess records a request above the limit. It does not count during a ban.
func (j *jail) noteExcess(address string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if time.Now().Before(j.until[address]) {
		return
	}
	j.excesses[address]++
	if j.excesses[address] == j.after {
		j.excesses[address] = 0
		j.until[address] = time.Now().Add(j.length)
		j.count++
	}
}

func (j *jail) banned(address string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return time.Now().Before(j.until[address])
}

func (j *jail) bans() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.count
}

func TestYieldJailCountsEachBanOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJail(banRule{after: 2, length: time.Minute})
		for ban := 1; ban <= 2; ban++ {
			j.noteExcess("a")
			if j.banned("a") {
				t.Fatalf("ban %d has begun at the first excess", ban)
			}
			for range 5 {
				j.noteExcess("a")
			}
			if !j.banned("a") || j.banned("b") || j.bans() != ban {
				t.Fatalf("a banned: %t, b banned: %t, %d bans; want true, false, %d", j.banned("a"), j.banned("b"), j.bans(), ban)
			}
			time.Sleep(time.Minute)
		}
	})
}

// Requests during a ban do not use up the next quota. If they did, a crawler that retries at once
// would be banned for ever.
func TestYieldChallengeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		site := limitedSite{jail: newJail(banRule{after: 1, length: 20 * time.Second, quota: 10})}
		served := 0
		for range 60 {
			if !site.refuse(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)) {
				served++
			}
			time.Sleep(time.Second)
		}
		if served != 20 || site.jail.bans() != 2 {
			t.Errorf("%d pages and %d bans in a minute, want 20 and 2", served, site.jail.bans())
		}
	})
}
