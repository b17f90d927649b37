package discovery

import (
	"testing"

	"github.com/proxyfleet/fleet/proxy"
)

func TestShowsFullID(t *testing.T) {
	var p proxy.Proxy
	p.Annotations = map[string]string{proxy.InstanceIDAnnotation: "project/a"}
	for id, want := range map[string]string{"a": "project/a", "b": "b", "": ""} {
		p.Status.Instance.ID = id
		if got := show(&p, nil).InstanceID; got != want {
			t.Errorf("ID %q is shown as %q, want %q", id, got, want)
		}
	}
}
