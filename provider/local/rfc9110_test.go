package local_test

import (
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/rfc9110"
)

func TestRFC9110(t *testing.T) {
	_, in := one(t)
	rfc9110.Test(t, addressOf(in))
}
