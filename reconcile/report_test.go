package reconcile

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/proxy"
)

func TestLogsFullID(t *testing.T) {
	var (
		out strings.Builder
		r   Reconciler
		p   proxy.Proxy
	)
	r.Logger = slog.New(slog.NewTextHandler(&out, nil))
	p.Status.Instance.ID, p.Annotations = "a", map[string]string{proxy.InstanceIDAnnotation: "project/a"}
	r.instanceLog(&p).Warn("cleanup skipped")
	if !strings.Contains(out.String(), "id=project/a") {
		t.Errorf("the full ID is missing from %q", &out)
	}
}
