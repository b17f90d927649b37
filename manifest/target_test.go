package manifest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/manifest"
)

func loadTarget(t *testing.T, fields string) (*manifest.Set, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "fleet.yaml")
	if err := os.WriteFile(path, []byte("apiVersion: crawl.example.com/v1alpha1\nkind: FleetConfiguration\ntargets: [{"+fields+"}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return manifest.Load(manifest.Sources{Files: []string{path}})
}

func TestTargetBecomesRule(t *testing.T) {
	set, err := loadTarget(t, "name: a, maxPerProxy: 2, interval: 100ms, rate: 0.5, cooldown: 1m, cooldownFactor: 3, maxCooldown: 24h, retryAfter: ignore, policy: spread, "+
		"count: leases, pace: auto")
	if err != nil {
		t.Fatal(err)
	}
	want := []lease.Rule{{Name: "a", MaxPerProxy: 2, Interval: 100 * time.Millisecond, Rate: 0.5, Cooldown: time.Minute,
		CooldownFactor: 3, MaxCooldown: 24 * time.Hour, IgnoreRetryAfter: true, Policy: lease.Spread{}, CountLeases: true, Pace: lease.PaceAuto}}
	if diff := cmp.Diff(want, set.Configuration.Rules()); diff != "" {
		t.Errorf("rules (-want +got):\n%s", diff)
	}
}

func TestInvalidTarget(t *testing.T) {
	_, err := loadTarget(t, "rate: -1, retryAfter: maybe, policy: best")
	for _, field := range []string{"name", "rate", "retryAfter", "policy"} {
		if !strings.Contains(fmt.Sprint(err), "FleetConfiguration: targets[0]."+field) {
			t.Errorf("the error does not name %s: %v", field, err)
		}
	}
}

func TestTargetThatClientsNeverSend(t *testing.T) {
	for name, suggested := range map[string]string{
		"example.com": "", "*.example.com": "", "*.co.uk": "", "*": "", "Shop": "", "192.0.2.1": "", "2001:db8::1": "", "me.github.io": "",
		"www.example.co.uk": "example.co.uk", "*.api.example.com": "example.com", "Example.com": "example.com",
		"https://example.com:8443/a": "example.com", "bücher.de": "xn--bcher-kva.de",
	} {
		set, err := loadTarget(t, fmt.Sprintf("name: %q", name))
		if err != nil {
			t.Fatal(err)
		}
		if warned := len(set.Warnings) > 0; warned != (suggested != "") || warned && !strings.Contains(set.Warnings[0].Error(), `"`+suggested+`"`) {
			t.Errorf("%s: warnings %v, want the suggestion %q", name, set.Warnings, suggested)
		}
	}
}
