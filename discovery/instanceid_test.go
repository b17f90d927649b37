package discovery

import (
	"testing"

	"github.com/proxyfleet/fleet/proxy"
)

// Scripts compare instanceID across upgrades, so the longer ID in the annotation must not replace it.
func TestInstanceIDIsThatOfTheStatus(t *testing.T) {
	const short = "zones/z/instances/a"
	var p proxy.Proxy
	p.Annotations = map[string]string{proxy.InstanceIDAnnotation: "projects/p/" + short}
	for _, id := range []string{short, "zones/z/instances/b", ""} {
		p.Status.Instance.ID = id
		if got := show(&p, nil).InstanceID; got != id {
			t.Errorf("the ID %q is shown as %q", id, got)
		}
	}
}
