package proxmox

import (
	"cmp"
	"context"
	"encoding/json"
	"net/netip"
	"net/url"
	"strings"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// guest is a virtual machine or container of any owner. The zero value stands for a free VMID.
type guest struct {
	VMID                           vmid
	Type, Node, Status, Lock, Tags string
}

// Values of the fields of a guest. Under either lock a machine has no tags.
const (
	qemu          = "qemu"
	running       = "running"
	stopped       = "stopped"
	lockCreate    = "create"
	lockDestroyed = "destroyed"
)

func (g guest) exists() bool { return g.VMID != 0 }

func (g guest) marks() marks { return parseMarks(g.VMID, g.Tags) }

// undecided reports whether the owner cannot be known, because the machine is being created or destroyed.
func (g guest) undecided() bool {
	return g.Tags == "" && (g.Lock == lockCreate || g.Lock == lockDestroyed)
}

// held reports whether an operation such as a backup or a migration holds the machine. Hibernation is a lock that does not end.
func (g guest) held() bool { return g.Lock != "" && g.Lock != "suspended" }

// halted reports whether the machine is known not to execute.
func (g guest) halted() bool {
	switch g.Status {
	case stopped, "paused", "suspended", "shutdown", "internal-error", "io-error", "guest-panicked":
		return true
	}
	return false
}

func (g guest) lockError() error {
	return backend.Errorf(provider.ErrTransient, locked, "VM %d on %s has the lock %q", g.VMID, g.Node, g.Lock)
}

func (g guest) route(more ...string) string {
	return route("nodes", g.Node, qemu, g.VMID.String()) + route(more...)
}

// current reads a guest at its node. The status in a list is seconds old, and may be that of a predecessor.
func (c *client) current(ctx context.Context, g guest) (guest, error) {
	if err := c.reaches(g.Node); err != nil {
		return guest{}, err
	}
	var now struct{ Status, QMPStatus, Lock, Tags string }
	if err := c.get(ctx, g.route("status", "current"), nil, &now); err != nil {
		return guest{}, err
	}
	if now.Status == "" {
		return guest{}, unexpected("a machine without a status")
	}
	g.Status, g.Lock, g.Tags = cmp.Or(now.QMPStatus, now.Status), now.Lock, now.Tags
	return g, nil
}

// free reports whether no guest has a VMID. Unlike a list, this does not depend on privileges.
func (c *client) free(ctx context.Context, id vmid) (bool, error) {
	var got json.Number
	err := c.get(ctx, "/cluster/nextid", url.Values{"vmid": {id.String()}}, &got)
	if backend.Reason(err) == backend.InvalidRequest {
		return false, nil
	}
	return got.String() == id.String(), err
}

// address asks the guest agent for the address of the machine's own interface, and prefers IPv4. It returns "" if there is none.
func (c *client) address(ctx context.Context, g guest) (string, error) {
	var agent struct {
		Result []struct {
			MAC       string `json:"hardware-address"`
			Addresses []struct {
				IP string `json:"ip-address"`
			} `json:"ip-addresses"`
		}
	}
	err := c.get(ctx, g.route("agent", "network-get-interfaces"), nil, &agent)
	if backend.Reason(err) == backend.BackendError { // the agent does not run
		return "", nil
	}
	mac, ipv6 := g.marks().mac(), ""
	for _, nic := range agent.Result {
		for _, a := range nic.Addresses {
			switch ip, _ := netip.ParseAddr(a.IP); {
			case !strings.EqualFold(nic.MAC, mac) || !c.usable(ip):
			case ip.Is4():
				return ip.String(), err
			default:
				ipv6 = cmp.Or(ipv6, ip.WithZone("").String())
			}
		}
	}
	return ipv6, err
}

// usable reports whether a guest can be reached at ip. A remote guest must not direct probes at the fleet's own host.
func (c *client) usable(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() || ip.IsLoopback() && backend.IsLoopback(c.endpoint)
}
