package pvetest

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cloudapi"
)

var tagList = regexp.MustCompile(`^\w[\w+.-]*(;\w[\w+.-]*)*$`)

// between returns the text after prefix, up to the next separator.
func between(text, prefix, separator string) string {
	_, rest, _ := strings.Cut(text, prefix)
	value, _, _ := strings.Cut(rest, separator)
	return value
}

// create takes the VMID at once. The machine gets its tags one step later, and runs after two.
func (c *Cluster) create(r request) any {
	id, tags := r.FormValue("vmid"), strings.ToLower(r.FormValue("tags"))
	bridge := "/sdn/zones/localnetwork/" + between(r.FormValue("net0"), "bridge=", ",")
	switch {
	case !tagList.MatchString(tags):
		return refusal{http.StatusBadRequest, "Parameter verification failed."}
	case !c.may(bridge, "SDN.Use"):
		return denied(bridge, "SDN.Use")
	case c.state.NoQuorum[r.node]:
		return failed("cluster not ready - no quorum?")
	case c.state.VMs[id] != nil:
		return failed("unable to create VM %s - VM %[1]s already exists on node '%s'", id, c.state.VMs[id].Node)
	}
	vm := &VM{
		Node: r.node, Lock: "create", name: r.FormValue("name"), onBoot: r.FormValue("onboot") == "1",
		mac: between(r.FormValue("net0"), "virtio=", ","), seed: r.node + "/" + between(r.FormValue("scsi1"), "", ","),
	}
	vm.Machine = cloudapi.Machine{
		Incarnation: between(r.FormValue("smbios1"), "uuid=", ","), Fleet: between(tags, "pf-fleet.", ";"), UID: between(tags, "pf-uid.", ";"),
		Zone: r.node, Created: time.Now(), Boot: c.state.ISOs[vm.seed],
	}
	c.state.VMs[id], c.history = vm, append(c.history, vm)
	t, failure := c.begin(r.node, "qmcreate", id), c.state.CreateFails
	if vm.Boot == nil || r.FormValue("scsi0") != "local-lvm:0,import-from="+Image {
		failure = "unable to create VM " + id + " - volume does not exist"
	}
	if failure != "" {
		c.after(1, func() { t.exit = failure; c.remove(id) })
		return t.id
	}
	c.after(1, func() { vm.Lock, vm.Tags = "", strings.Join(slices.Sorted(strings.SplitSeq(tags, ";")), ";") })
	c.after(2, func() {
		t.exit, c.begin(r.node, "qmstart", id).exit = "OK", cmp.Or(c.state.StartFails, "OK")
		vm.Running = r.FormValue("start") == "1" && c.state.StartFails == ""
	})
	return t.id
}

func (c *Cluster) remove(id string) {
	c.state.VMs[id].Gone = time.Now()
	delete(c.state.VMs, id)
}

func (c *Cluster) word(vm *VM) string {
	switch {
	case c.state.Down[vm.Node]:
		return "unknown"
	case vm.Running:
		return c.state.Running
	}
	return "stopped"
}

func (c *Cluster) status(r request) any {
	return object{"status": [...]string{"stopped", "running"}[bit(r.vm.Running)], "qmpstatus": c.word(r.vm), "tags": r.vm.Tags, "lock": r.vm.Lock}
}

func (c *Cluster) agent(r request) any {
	if !r.vm.Running || c.state.NoAgent {
		return failed("QEMU guest agent is not running")
	}
	return object{"result": []object{
		{"name": "lo", "hardware-address": "00:00:00:00:00:00", "ip-addresses": []object{{"ip-address": "127.0.0.1"}}},
		{"name": "docker0", "hardware-address": "02:42:00:00:00:01", "ip-addresses": []object{{"ip-address": "192.0.2.99"}}},
		{"name": "ens18", "hardware-address": r.vm.mac, "ip-addresses": []object{{"ip-address": "fe80::1"}, {"ip-address": c.state.Address(r.vm.name)}}},
	}}
}

func (c *Cluster) stop(r request) any {
	t := c.begin(r.node, "qmstop", r.vmid)
	c.after(1, func() {
		if t.exit = "VM is locked (" + r.vm.Lock + ")"; r.vm.Lock == "" {
			r.vm.Running, t.exit = false, "OK"
		}
	})
	return t.id
}

// destroy removes the tags after one step, and frees the VMID after two.
func (c *Cluster) destroy(r request) any {
	if r.vm.Running {
		return failed("VM %s is running - destroy failed", r.vmid)
	}
	t := c.begin(r.node, "qmdestroy", r.vmid)
	c.after(1, func() {
		switch {
		case r.vm.Running || r.vm.Lock != "":
			t.exit = "VM is running or locked"
		case c.state.DestroyFails != "":
			t.exit = c.state.DestroyFails
		case c.state.OfflineStorage != "" && r.FormValue("destroy-unreferenced-disks") == "1": // the search lists every storage
			t.exit = "storage '" + c.state.OfflineStorage + "' is not online"
		default:
			r.vm.Tags, r.vm.Lock = "", "destroyed"
		}
	})
	c.after(2, func() {
		if t.exit == "" {
			t.exit = "OK"
			c.remove(r.vmid)
		}
	})
	return t.id
}
