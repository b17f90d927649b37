package libvirt

import (
	"fmt"

	golibvirt "github.com/digitalocean/go-libvirt"

	"github.com/proxyfleet/fleet/provider"
)

// Condition is a domain's state with libvirt's reason code, whose meaning depends on the state.
type Condition struct {
	State  golibvirt.DomainState
	Reason int32
}

// The reasons of an instance's state.
const (
	NotStarted = "NotStarted" // it was made, and its start failed or never came
	DiskFull   = "DiskFull"   // it is paused, because its disk could not be written to
	Paused     = "Paused"
	Crashed    = "Crashed"
	ShutOff    = "ShutOff"
	Suspended  = "Suspended" // by its guest, to memory
	NoState    = "NoState"   // libvirt does not know its state
	NoAddress  = "NoAddress" // it runs, and no address of it is known yet
)

// neverStarted reports whether a domain is defined but its start failed or was not attempted.
func (c Condition) neverStarted() bool {
	reason := golibvirt.DomainShutoffReason(c.Reason)
	return c.State == golibvirt.DomainShutoff && (reason == golibvirt.DomainShutoffUnknown || reason == golibvirt.DomainShutoffFailed)
}

// describe sets the state, reason and message of in. An unknown state is Running with a reason; the caller changes Running to
// Provisioning if there is no address.
func (c Condition) describe(in *provider.Instance) {
	set := func(state provider.State, reason, message string) {
		in.State, in.Reason, in.Message = state, reason, message
	}
	switch c.State {
	case golibvirt.DomainRunning, golibvirt.DomainBlocked:
		set(provider.Running, "", "")
	case golibvirt.DomainNostate:
		set(provider.Running, NoState, "libvirt does not know what the machine does")
	case golibvirt.DomainPaused:
		c.describePaused(set)
	case golibvirt.DomainCrashed:
		set(provider.Stopped, Crashed, "the machine has crashed")
	case golibvirt.DomainShutoff, golibvirt.DomainShutdown:
		switch {
		case c.neverStarted():
			set(provider.Stopped, NotStarted, "the machine was not started, or the host was restarted")
		case golibvirt.DomainShutoffReason(c.Reason) == golibvirt.DomainShutoffCrashed && c.State == golibvirt.DomainShutoff:
			set(provider.Stopped, Crashed, "the machine has crashed")
		default:
			set(provider.Stopped, ShutOff, "the machine is shut off")
		}
	case golibvirt.DomainPmsuspended:
		set(provider.Stopped, Suspended, "the machine is suspended by its guest")
	default:
		set(provider.Running, fmt.Sprintf("UnknownState%d", c.State), fmt.Sprintf("libvirt calls the state %d", c.State))
	}
}

func (c Condition) describePaused(set func(provider.State, string, string)) {
	switch golibvirt.DomainPausedReason(c.Reason) {
	case golibvirt.DomainPausedStartingUp:
		set(provider.Provisioning, "", "the machine starts")
	case golibvirt.DomainPausedSnapshot, golibvirt.DomainPausedDump, golibvirt.DomainPausedMigration, golibvirt.DomainPausedPostcopy:
		// Libvirt resumes these itself. Stopped would make the fleet delete a machine during its backup.
		set(provider.Running, Paused, "libvirt has paused the machine for a snapshot, a dump or a migration")
	case golibvirt.DomainPausedIoerror:
		set(provider.Stopped, DiskFull, "the machine was paused when its disk could not be written to: check the free space of the host's pool")
	default:
		set(provider.Stopped, Paused, "the machine is paused")
	}
}
