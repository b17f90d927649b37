package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
)

// tryFlags checks the immediately visible effects of the flags in testdata/run.txt. The running server shows that the others are
// accepted.
func (f *fleet) tryFlags(t *testing.T) {
	for flag, file := range map[string]string{"--state": "state.db", "--leases": "leases.db"} {
		if _, err := os.Stat(filepath.Join(f.dir, file)); err != nil {
			t.Errorf("%s of a release names a file, which is not there: %v", flag, err)
		}
	}
	var lease struct{ TTLSeconds int }
	if _, body := f.ask(t, "POST", "/v1/leases", `{"selector": {"region": "eu"}}`); json.Unmarshal(body, &lease) != nil || lease.TTLSeconds != 120 {
		t.Errorf("--lease-ttl 2m has no effect, as it had in a release: %s", body)
	}
	if status, body := f.ask(t, "POST", "/v1/leases", `{"ttlSeconds": 601}`); status != 400 {
		t.Errorf("--max-lease-ttl 10m has no effect, as it had in a release: %d %s", status, body)
	}
	if rest := f.cooldown(t); rest <= time.Minute || rest > 3*time.Minute {
		t.Errorf("--cooldown-window 3m has no effect, as it had in a release: a proxy that is banned rests for %v", rest)
	}
}

// cooldown reports a ban and returns the length of the cooldown.
func (f *fleet) cooldown(t *testing.T) time.Duration {
	t.Helper()
	f.ask(t, "POST", "/v1/leases/"+f.lease(t)+"/report", `{"result": "banned", "target": "banned.example"}`)
	var explained struct {
		At        time.Time
		Cooldowns []struct{ Until time.Time }
	}
	_, body := f.ask(t, "GET", "/v1/proxies/default/office/explain", "")
	if err := json.Unmarshal(body, &explained); err != nil || len(explained.Cooldowns) == 0 {
		t.Fatalf("a proxy that is banned has no cooldown: %s", body)
	}
	return explained.Cooldowns[0].Until.Sub(explained.At)
}

// tryEnvironment waits until the collector has got what the variables of testdata/environment.txt say.
func (f *fleet) tryEnvironment(t *testing.T) {
	poll.For(t, func() string {
		missing := ""
		for what, text := range map[string]string{
			"OTEL_EXPORTER_OTLP_HEADERS": "released-value",
			"OTEL_SERVICE_NAME":          "released-service",
			"OTEL_RESOURCE_ATTRIBUTES":   "released-resource",
			"--trace-health-probes":      "health.probe",
		} {
			if !f.spans.contains(text) {
				missing += "\n" + what + " has no effect on the spans that a collector gets, as it had in a release"
			}
		}
		return missing
	})
}
