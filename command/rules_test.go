package command

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

func TestRulesAndPacesOfAList(t *testing.T) {
	for flag, learns := range map[string]bool{"--lease-ttl=10m": true, "--cooldown-window=10m": false} {
		server := startCommand(t, append(listFlags(t, startVendor(t, func() {})), "--gateway-listen=off", flag,
			"--rule", "shop.test,interval=200ms,maxPerProxy=2,blockedText=Sorry, no",
			"--rule", "www.example.com,rate=0.5,pace=fixed,count=leases")...)
		url := "http://" + server.address("serving")
		fleet, err := client.New(client.Config{BaseURL: url})
		testenv.Check(t, err)
		g, err := fleet.Acquire(t.Context(), lease.Request{Target: "news.test", Wait: time.Minute})
		testenv.Check(t, err)
		testenv.Check(t, fleet.Report(t.Context(), g.Leases[0].ID, lease.Report{Outcome: lease.RateLimited, Detected: true}))
		_, out := invoke(t, "get", "targets", "--server", url)
		// A finding may list the target too, without a rule and a pace.
		paced := strings.Contains(out, "news.test") && !regexp.MustCompile(`news\.test( +-){4} `).MatchString(out)
		if !strings.Contains(out, "interval=200ms,maxPerProxy=2") || !strings.Contains(out, "rate=0.5") || paced != learns {
			t.Errorf("with %s:\n%s", flag, out)
		}
		if !strings.Contains(out, `blockedText="Sorry, no"`) {
			t.Errorf("the sign is not listed:\n%s", out)
		}
		if !strings.Contains(server.log.String(), "www.example.com") {
			t.Error("there is no warning about a rule that never matches")
		}
	}
}

func TestWrongRules(t *testing.T) {
	for rule, want := range map[string]string{
		"interval=1s": "NAME,FIELD", "b,rate=1,rate=2": "once", "b,interval=5": "interval:", "b,speed=1": "speed:", "b,rate=NaN": "rate:",
		"b,pace=slow": "auto, fixed or none", "b,count=all": "requests or leases", "a,rate=1": "merge",
	} {
		if code, out := invoke(t, "run", "--rule", "a", "--rule", rule); code != cli.ExitUsage || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d: %s", rule, code, out)
		}
	}
}

func TestRuleIsShownWithItsPace(t *testing.T) {
	server := startCommand(t, append(listFlags(t, startVendor(t, func() {})), "--gateway-listen=off", "--rule", "shop.test,pace=none")...)
	url := "http://" + server.address("serving")
	for _, args := range [][]string{{"explain", "shop.test", "--server", url}, {"get", "targets", "--server", url}, {"run", "--help"}} {
		if _, out := invoke(t, args...); !strings.Contains(out, "pace=none") {
			t.Errorf("%s lacks pace=none:\n%s", args[0], out)
		}
	}
}
