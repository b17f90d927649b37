package gcp_test

import (
	"compress/gzip"
	"fmt"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/gcp"
	"github.com/proxyfleet/fleet/secret"
)

// A value has 256 KiB at most, and all keys and values together have less than 512 KiB.
func TestSizeOfMetadata(t *testing.T) {
	const most = 256 << 10
	for _, tt := range []struct {
		a, b int
		fits bool
	}{
		{most - 1, most - 2, true},
		{most - 1, most - 1, false},
		{most + 1, 0, false},
	} {
		err := gcp.Metadata(map[string]string{"a": strings.Repeat("x", tt.a), "b": strings.Repeat("x", tt.b)})
		if (err == nil) != tt.fits {
			t.Errorf("the error for values of %d and %d bytes, and keys of one byte, is %v", tt.a, tt.b, err)
		}
	}
}

// Oversized metadata is refused before the old machine is deleted, even if the configuration causes it.
func TestPlanRefusesLargeMetadata(t *testing.T) {
	testenv.Long(t)
	var clients []string
	for n := range 8000 {
		clients = append(clients, fmt.Sprintf("100.%d.%d.0/24", n/250, n%250))
	}
	p := open(t, "f", "http://127.0.0.1:1", map[string]any{"allowedClients": clients})
	r := named("us-central1-a", "u")
	r.CloudInit = secret.New("#cloud-config\n#" + strings.Repeat("x", 60<<10))
	if _, err := p.Plan(r); provider.ClassOf(err) != provider.ErrPermanent {
		t.Errorf("Plan returned %v, want a permanent error", err)
	}
}

// Small inputs can grow to large metadata. If only Create refused them, the old machine would be deleted by then.
func TestPlanRefusesMetadataThatGrows(t *testing.T) {
	var compressed strings.Builder
	w := gzip.NewWriter(&compressed)
	_, _ = w.Write([]byte("#cloud-config\n#" + strings.Repeat("x", 300<<10)))
	_ = w.Close()
	var destinations []string
	for n := range 200 {
		destinations = append(destinations, fmt.Sprintf("fd00:%x:1111:2222:3333:4444:5555:6666/128", n))
	}
	for name, tt := range map[string]struct {
		cloudInit    string
		destinations []string
	}{
		"compressed cloud-init": {cloudInit: compressed.String()},
		"many destinations":     {destinations: destinations},
	} {
		p := open(t, "f", "http://127.0.0.1:1", map[string]any{"allowedDestinations": tt.destinations})
		r := named("us-central1-a", "u")
		r.CloudInit = secret.New(tt.cloudInit)
		if _, err := p.Plan(r); provider.ClassOf(err) != provider.ErrPermanent {
			t.Errorf("%s: Plan returned %v, want a permanent error", name, err)
		}
	}
}
