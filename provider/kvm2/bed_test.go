package kvm2

import (
	"os"
	"testing"

	"github.com/proxyfleet/fleet/provider/internal/libvirt/libvirttest"
)

// bed is the hypervisor that all tests of this package share.
var bed = libvirttest.Bed{New: New}

func TestMain(m *testing.M) {
	code := m.Run()
	bed.Close()
	os.Exit(code)
}

func TestConformance(t *testing.T) { bed.Conformance(t) }

// The tests of kvm cover the behaviour that both providers share.
func TestConformanceOverQEMU(t *testing.T) {
	bed.ConformanceOverQEMU(t, "create-unanswered", "restart")
}

func TestLifeOfAMachine(t *testing.T) { bed.Life(t, "efi") }

func TestRequests(t *testing.T) { bed.Requests(t, 17) }

func TestDeleteUnseen(t *testing.T) { bed.DeleteUnseen(t) }

func TestUnknownStatus(t *testing.T) { bed.UnknownStatus(t) }

func TestCallLog(t *testing.T) { bed.CallLog(t) }

func TestUpgradeReplacesNothing(t *testing.T) { bed.Upgrade(t) }
