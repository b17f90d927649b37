package local

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// A new address of the host is known within hostAge. While interfaces are unreadable, no address counts as foreign.
func TestHostLooksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, added := netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("203.0.113.2")
		found, broken := []netip.Prefix{netip.PrefixFrom(old, 24)}, error(nil)
		h := &host{interfaces: func() ([]netip.Prefix, error) { return found, broken }}
		expect := func(a netip.Addr, want bool) {
			t.Helper()
			if got, err := h.has(a); err != nil || got != want {
				t.Errorf("has(%v) = %v, %v; want %v", a, got, err, want)
			}
		}
		expect(old, true)
		expect(added, false)

		found = []netip.Prefix{netip.PrefixFrom(added, 24)}
		time.Sleep(hostAge)
		expect(added, true)
		expect(old, false)

		broken = errors.New("planted")
		time.Sleep(hostAge)
		if got, err := h.has(old); !errors.Is(err, broken) {
			t.Errorf("has(%v) = %v, %v; want the error", old, got, err)
		}
		broken = nil
		expect(added, true)
	})
}

// By default the provider reads the addresses of the interfaces.
func TestHostOfThisMachine(t *testing.T) {
	h := newHost(pool{})
	for address, want := range map[string]bool{"127.0.0.1": true, "93.184.216.34": false} {
		if got, err := h.has(netip.MustParseAddr(address)); err != nil || got != want {
			t.Errorf("has(%s) = %v, %v; want %v", address, got, err, want)
		}
	}
}
