package libvirt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	golibvirt "github.com/digitalocean/go-libvirt"

	"github.com/proxyfleet/fleet/provider"
)

// The reasons for errors of libvirt and of seeds. See [DialError] for connections and [transfer] for images.
const (
	NoRights        = "NoRights"        // the user may not do that, or not use libvirtd at all
	Unsupported     = "Unsupported"     // the host's libvirt cannot do that
	DomainRefused   = "DomainRefused"   // libvirt does not take the definition
	NoDomainType    = "NoDomainType"    // the host has none of the domain types that are configured
	FirmwareMissing = "FirmwareMissing" // the host has no UEFI
	NetworkMissing  = "NetworkMissing"  // the network is not there
	NetworkDown     = "NetworkInactive"
	PoolMissing     = "PoolMissing"
	PoolInactive    = "PoolInactive"
	PoolBusy        = "PoolBusy" // something else works on the pool
	PoolFull        = "PoolFull"
	HostFull        = "HostFull"     // the host has no memory for the machine
	LibvirtError    = "LibvirtError" // anything else that libvirt says
	StartFailed     = "StartFailed"  // the machine was defined, and does not start
	SeedFailed      = "SeedFailed"   // the seed cannot be written on the fleet's side, which needs files for it
	HostMisread     = "HostMisread"  // the host's response cannot be parsed
)

// hasCode reports whether err is a libvirt error with that number.
func hasCode(err error, number golibvirt.ErrorNumber) bool {
	return err != nil && Code(err) == uint32(number)
}

// refused reports whether err is a permanent libvirt error.
func refused(err error) bool {
	e, ok := errors.AsType[golibvirt.Error](err)
	return ok && classify(e).class == provider.ErrPermanent
}

// verdict is the classification of an error.
type verdict struct {
	class  provider.Class
	reason string
}

// classify classifies a libvirt error by its code alone, because its text is in the host's language.
func classify(e golibvirt.Error) verdict {
	switch golibvirt.ErrorNumber(e.Code) {
	case golibvirt.ErrNoNetwork:
		return verdict{provider.ErrPermanent, NetworkMissing}
	case golibvirt.ErrNoStoragePool:
		return verdict{provider.ErrPermanent, PoolMissing}
	case golibvirt.ErrAuthFailed, golibvirt.ErrAuthCancelled, golibvirt.ErrAuthUnavailable, golibvirt.ErrAccessDenied,
		golibvirt.ErrOperationDenied:
		return verdict{provider.ErrPermanent, NoRights}
	case golibvirt.ErrNoSupport, golibvirt.ErrConfigUnsupported, golibvirt.ErrArgumentUnsupported:
		return verdict{provider.ErrPermanent, Unsupported}
	case golibvirt.ErrXMLError, golibvirt.ErrXMLDetail, golibvirt.ErrXMLInvalidSchema:
		return verdict{provider.ErrPermanent, DomainRefused}
	}
	return verdict{provider.ErrTransient, LibvirtError}
}

// failure converts err to a [provider.Error] of op. An existing class and reason are kept.
func (p *Provider) failure(ctx context.Context, op string, err error) error {
	if err == nil {
		return nil
	}
	if known, ok := errors.AsType[*provider.Error](err); ok {
		withOp := *known
		withOp.Op = op
		return &withOp
	}
	if interrupted := provider.Interrupted(ctx, op); interrupted != nil {
		return interrupted
	}
	v := p.policy.classify(err)
	return &provider.Error{Op: op, Class: v.class, Reason: v.reason, Err: err}
}

func (p Policy) classify(err error) verdict {
	if e, ok := errors.AsType[golibvirt.Error](err); ok {
		if dial, ok := errors.AsType[*DialError](err); ok {
			return p.classifyDial(dial)
		}
		return classify(e)
	}
	if errors.Is(err, golibvirt.ErrUnsupported) {
		return verdict{provider.ErrPermanent, Unsupported}
	}
	if dial, ok := errors.AsType[*DialError](err); ok {
		return p.classifyDial(dial)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return verdict{provider.ErrTransient, provider.Timeout} // of one call, not of the operation
	}
	return verdict{provider.ErrTransient, HostMisread}
}

func (p Policy) classifyDial(e *DialError) verdict {
	if slices.Contains(p.PermanentDials, e.Reason) {
		return verdict{provider.ErrPermanent, e.Reason}
	}
	return verdict{provider.ErrTransient, e.Reason}
}

// errorf returns a classified error. [Provider.failure] sets its operation.
func errorf(class provider.Class, reason, format string, args ...any) *provider.Error {
	return &provider.Error{Op: "make", Class: class, Reason: reason, Err: fmt.Errorf(format, args...)}
}
