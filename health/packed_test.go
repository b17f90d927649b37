package health

import (
	"crypto/tls"
	"reflect"
	"testing"

	"github.com/proxyfleet/fleet/secret"
)

// A target that differs from the previous one in a single field must keep that field.
func TestPackKeepsEachField(t *testing.T) {
	full := reflect.ValueOf(Target{
		Key: "a", Incarnation: "b", Scheme: "c", Host: "d", Port: 1, User: secret.New("e"), Password: secret.New("f"),
		ProxyTLS: &tls.Config{}, URL: "g", URLs: []string{"h"}, TLS: &tls.Config{}, ExpectedStatus: []int{2},
		Interval: 3, Timeout: 4, SuccessThreshold: 5, FailureThreshold: 6, Seed: Healthy, SeedLatency: 7, Rotating: true,
		Sparing: true, Fallback: true, ExitURL: "i", SeedExit: "j",
	})
	for field, value := range full.Fields() {
		var k packer
		var want Target
		k.pack(want)
		reflect.ValueOf(&want).Elem().FieldByName(field.Name).Set(value)
		if packed := k.pack(want); value.IsZero() || !reflect.DeepEqual(packed.unpack(), want) {
			t.Errorf("the field %s is lost, or has no value in this test", field.Name)
		}
	}
}
