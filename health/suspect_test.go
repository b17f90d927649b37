package health_test

import (
	"context"
	"crypto/tls"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/double"
)

// scripted is an engine whose targets are numbered, and get the results that a test writes as letters.
type scripted struct {
	*health.Engine
	t   *testing.T
	log double.Log

	mu      sync.Mutex
	letters string
}

func resultOf(letter byte) health.Result {
	return map[byte]health.Result{
		'.': ok(time.Millisecond),
		'd': bad(health.PartyDial),
		't': bad(health.PartyTimeout),
		'r': {Party: health.PartyStatus, StatusCode: 429},
		'f': {Party: health.PartyStatus, StatusCode: 403},
		'c': {Party: health.PartyProxyRefusal, StatusCode: 429},
	}[letter]
}

// In a scripted engine, spareURL answers every probe, and silentURL none.
const spareURL, silentURL = "https://spare.example/", "https://silent.example/"

// script starts n targets. Before the first call of probe, their results do not count.
func script(t *testing.T, n int, change func(*health.Target)) *scripted {
	t.Helper()
	s := &scripted{t: t}
	s.Engine = run(t, health.Config{Prober: s, Workers: 1, Logger: slog.New(slog.NewTextHandler(&s.log, nil))})
	for i := range n {
		one := target(strconv.Itoa(i))
		if change != nil {
			change(&one)
		}
		set(t, s.Engine, one)
	}
	tick()
	s.log.Drain()
	return s
}

func (s *scripted) Probe(_ context.Context, t health.Target) health.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch i, _ := strconv.Atoi(t.Key); {
	case s.letters == "":
		return bad(health.PartyLocal)
	case t.URL == spareURL:
		return ok(0)
	case t.URL == silentURL:
		return bad(health.PartyTimeout)
	default:
		return resultOf(s.letters[i])
	}
}

// probe probes each target once, in order, and returns a letter for each: Healthy, healthy with a Suspect URL, Unhealthy or ?.
func (s *scripted) probe(letters string) string {
	s.mu.Lock()
	s.letters = letters
	s.mu.Unlock()
	for i := range letters {
		s.Hurry(strconv.Itoa(i))
		tick()
	}
	verdicts := make([]byte, len(letters))
	for i := range letters {
		got := snapshot(s.t, s.Engine, strconv.Itoa(i))
		verdicts[i] = map[health.Verdict]byte{health.Unknown: '?', health.Healthy: 'H', health.Unhealthy: 'U'}[got.Verdict]
		if got.Suspect != "" {
			verdicts[i] = 'S'
		}
	}
	return string(verdicts)
}

func TestSuspectURL(t *testing.T) {
	patient := func(t *health.Target) { t.SuccessThreshold, t.FailureThreshold = 2, 2 }
	for name, c := range map[string]struct {
		change            func(*health.Target)
		results, verdicts string // one word per round
	}{
		"refuses all, then recovers":   {nil, ".... rrrr rrrr ....", "HHHH SSSS SSSS HHHH"},
		"refuses half":                 {nil, "rr..", "SSHH"},
		"refuses fewer than half":      {nil, "rr...", "UUHHH"},
		"goes on refusing one":         {nil, "rrrr ...r", "SSSS HHHU"},
		"changes its status":           {nil, "rrrrr fffff", "SSSSS SSSSS"},
		"different statuses":           {nil, "rrff.", "UUUUH"},
		"two proxies are too few":      {nil, "rr", "UU"},
		"three are enough":             {nil, "rrr", "SSS"},
		"the proxies refuse":           {nil, "ccc", "UUU"},
		"other failures count":         {nil, "rrrdf rrrrf", "SSSUU SSSSU"},
		"refused twice in an interval": {nil, "r... r... rrrr", "UHHH UHHH SSSS"},
		"no verdict yet":               {patient, "rrrd", "SSS?"},
		"failures do not add up":       {patient, "rrrr rrrd rrrr rrrd rrrd", "SSSS SSSH SSSS SSSH SSSU"},
		"without TLS":                  {func(t *health.Target) { t.URL = "http://target.example" }, "rrr", "UUU"},
		"unverified TLS":               {func(t *health.Target) { t.TLS = &tls.Config{InsecureSkipVerify: true} }, "rrr", "UUU"},
		"different URLs":               {func(t *health.Target) { t.URL += t.Key }, "rrr", "UUU"},
		"a spare URL works":            {func(t *health.Target) { t.URL, t.URLs = "", []string{t.URL, spareURL} }, "rtd rrr ...", "HHU SSS HHH"},
		"the first URL is down":        {func(t *health.Target) { t.URL, t.URLs = "", []string{silentURL, t.URL} }, "r... rrrt", "UHHH SSSU"},
		"the spare URL is down":        {func(t *health.Target) { t.URL, t.URLs = "", []string{t.URL, silentURL} }, "r... rrrt", "UHHH SSSU"},
		"both URLs refuse":             {func(t *health.Target) { t.URL, t.URLs = "", []string{t.URL, t.URL + "2"} }, "r.. rrr", "UHH SSS"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rounds := strings.Fields(c.results)
				s := script(t, len(rounds[0]), c.change)
				for i := range rounds {
					rounds[i] = s.probe(rounds[i])
				}
				if got := strings.Join(rounds, " "); got != c.verdicts {
					t.Errorf("results %s give %s, want %s", c.results, got, c.verdicts)
				}
			})
		})
	}
}

func TestSuspicionDoesNotLiftAnOldBan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := script(t, 4, nil)
		s.probe("r...")
		time.Sleep(3 * time.Hour)
		if got := s.probe("rrrr"); got != "USSS" {
			t.Errorf("verdicts %s, want USSS", got)
		}
	})
}

func TestSuspicionFollowsTheTargets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := script(t, 4, nil)
		s.probe("rrrr")
		s.Remove("3")
		moved := target("2")
		moved.URL = spareURL
		set(t, s.Engine, moved)
		if got := s.probe("rrr"); got != "UUH" {
			t.Errorf("with two targets left for the URL: %s, want UUH", got)
		}
	})
}

func TestSuspicionIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := script(t, 3, func(t *health.Target) { t.URL, t.FailureThreshold = t.URL+"sesame?key=sesame", 3 })
		for _, step := range []struct {
			results          string
			events, warnings int
		}{{"...", 3, 0}, {"rrr", 3, 1}, {"rrr", 0, 1}, {"...", 3, 0}} {
			s.probe(step.results)
			if events, warnings := drain(s.Engine), s.Warnings(); len(events) != step.events || len(warnings) != step.warnings {
				t.Errorf("%+v: events %q, warnings %q", step, events, warnings)
			}
			if shown := s.log.String() + strings.Join(s.Warnings(), ""); strings.Contains(shown, "sesame") {
				t.Errorf("the key in the URL is shown: %s", shown)
			}
		}
		if log := s.log.String(); strings.Count(log, "level=WARN") != 1 || strings.Count(log, "url=https://target.example status=429") != 2 {
			t.Errorf("want a warning at the start and a line at the end:\n%s", log)
		}
	})
}

func TestEachURLHasItsOwnTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tried []string
		e := run(t, health.Config{Prober: health.ProberFunc(func(ctx context.Context, t health.Target) health.Result {
			if tried = append(tried, t.URL); t.URL == spareURL && ctx.Err() == nil {
				return ok(0)
			}
			<-ctx.Done()
			return bad(health.PartyTimeout)
		})})
		one := target(key)
		one.URL, one.URLs = "", []string{one.URL, spareURL, "https://unused.example"}
		set(t, e, one)
		if got := snapshot(t, e, <-e.Events()); got.Verdict != health.Healthy || !cmp.Equal(tried, one.URLs[:2]) {
			t.Errorf("%+v after probes of %q", got, tried)
		}
	})
}
