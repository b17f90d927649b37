package manifest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/manifest"
)

func TestParseByteLimit(t *testing.T) {
	for text, want := range map[string]manifest.ByteLimit{
		"50GB/month":              {Name: "all proxies", Bytes: 50e9, Per: "month"},
		"1.5gb/day,fallback=true": {Name: "fallback=true", Bytes: 1.5e9, Per: "day"},
		"2 GiB/day,b=2, a=1":      {Name: "a=1,b=2", Bytes: 2 << 30, Per: "day"},
	} {
		if l, err := manifest.ParseByteLimit(text); err != nil || l.EffectiveName() != want.Name || l.Bytes != want.Bytes || l.Per != want.Per {
			t.Errorf("%q: %+v, %v; want %+v", text, l, err, want)
		}
	}
	for _, text := range []string{"", "5GB", "5/day", "5G/day", "0GB/day", "-1GB/day", "2PB/day", "GB/day", "1GB/week", "1GB/day,a", "1GB/day,a=1,a=2"} {
		if l, err := manifest.ParseByteLimit(text); err == nil || !strings.Contains(err.Error(), "such as") {
			t.Errorf("%q: %+v, %v; want an error with an example", text, l, err)
		}
	}
}

func TestByteLimitsOfDocuments(t *testing.T) {
	for limits, problem := range map[string]string{
		"{bytes: 1GB, per: day}, {bytes: 9GB, per: month}": "",
		"{bytes: 50, per: day}":                            "byteLimits[0].bytes: must be from 1B to 1PB and have a unit",
		"{per: day}":                                       "byteLimits[0].bytes: is required",
		"{bytes: 1GB}":                                     "byteLimits[0].per: must be day or month",
		`{name: "a\nb", bytes: 1GB, per: day}`:             "byteLimits[0].name: must be one line",
		"{bytes: 1GB, per: day}, {bytes: 2GB, per: day}":   "byteLimits[1]: there is another byte limit",
	} {
		path := filepath.Join(t.TempDir(), "fleet.yaml")
		text := "apiVersion: crawl.example.com/v1alpha1\nkind: FleetConfiguration\nbyteLimits: [" + limits + "]\n"
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := manifest.Load(manifest.Sources{Files: []string{path}})
		if (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
			t.Errorf("%s: %v, want %q", limits, err, problem)
		}
	}
}
