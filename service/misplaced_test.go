package service_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/service"
)

func TestProxyInThePlaceOfAPathIsRefusedUnseen(t *testing.T) {
	const url = "http://bob:sesame@proxy.example:3128"
	for name, c := range map[string]service.Config{
		"list 1":      {Documents: service.Lists(url)},
		"StateFile":   {StateFile: url},
		"LeaseFile":   {LeaseFile: url},
		"ProviderDir": {ProviderDir: url},
	} {
		_, err := service.New(c)
		if got := fmt.Sprint(err); !strings.Contains(got, name+": is a URL or a proxy, not a path") || strings.Contains(got, "sesame") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
