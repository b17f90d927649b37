// Package pvetest imitates the API of a Proxmox VE cluster with the nodes pve1, pve2 and pve3.
//
// It has the traits that endanger a fleet: tasks that fail after a 200, machines without tags while they are created and destroyed,
// lists that lag or silently omit guests, nodes that go down or answer while they reboot, and ISO images that outlive their machines.
package pvetest

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cloudapi"
)

// The only image, and the only token.
const (
	Image   = "proxyfleet:import/debian.qcow2"
	TokenID = "proxyfleet@pve!fleet"
	Secret  = "Planted-5f0c1f0e-token"
)

// State is what a test may change.
type State struct {
	// Step is the duration of each step of a task: import, start, stop, removal of disks, and removal of the configuration.
	Step time.Duration
	// Lag is how long other nodes do not know a new guest.
	Lag time.Duration
	// Address returns the address of a machine.
	Address func(name string) string
	// Authority determines the fingerprint of the cluster's certificate authority.
	Authority string
	// Privileges are those of the token, by path. They apply below the path too.
	Privileges map[string][]string
	// Down and NoQuorum are sets of nodes. A node without quorum knows no guests.
	Down, NoQuorum map[string]bool
	// CreateFails, StartFails and DestroyFails are the exit status of such tasks.
	CreateFails, StartFails, DestroyFails string
	// OfflineStorage names a storage that no machine uses, and that cannot be listed.
	OfflineStorage string
	// Running is the status of machines that run.
	Running string
	// NoAgent silences the guest agents.
	NoAgent bool
	// VMs holds the guests by VMID, and ISOs the images by "node/volume".
	VMs  map[string]*VM
	ISOs map[string][]byte
}

// VM is a guest.
type VM struct {
	Node, Tags, Lock string
	cloudapi.Machine
	name, mac, seed string
	onBoot          bool
}

// Cluster is the imitation.
type Cluster struct {
	cloudapi.Gate
	mu      sync.Mutex
	state   State
	history []*VM
	tasks   []*task
	events  []event              // by time
	booted  map[string]time.Time // by node
}

type event struct {
	at time.Time
	do func()
}

type task struct {
	id, node, kind, vmid, exit string
	ended                      time.Time // only of tasks about a whole node
}

// New returns an empty cluster. Its token has the privileges that the manual lists.
func New() *Cluster {
	return &Cluster{booted: map[string]time.Time{}, state: State{
		Address: func(string) string { return "192.0.2.1" }, Authority: rand.Text(), Running: "running",
		Down: map[string]bool{}, NoQuorum: map[string]bool{}, VMs: map[string]*VM{}, ISOs: map[string][]byte{},
		Privileges: map[string][]string{
			"/": {"Sys.Audit"},
			"/vms": {"VM.Allocate", "VM.Audit", "VM.PowerMgmt", "VM.GuestAgent.Audit",
				"VM.Config.CPU", "VM.Config.Disk", "VM.Config.HWType", "VM.Config.Memory", "VM.Config.Network", "VM.Config.Options"},
			"/storage/local-lvm":            {"Datastore.AllocateSpace"},
			"/storage/proxyfleet":           {"Datastore.Allocate", "Datastore.AllocateTemplate", "Datastore.Audit"},
			"/sdn/zones/localnetwork/vmbr0": {"SDN.Use"},
		},
	}}
}

func nodes() []string { return []string{"pve1", "pve2", "pve3"} }

// Config returns the settings of a provider that calls the cluster in memory, where the host of a URL selects the node.
func Config(t testing.TB) map[string]any {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte(Secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return map[string]any{
		"endpoints": []string{"https://pve1", "https://pve2"}, "tokenID": TokenID, "tokenFile": token,
		"nodes": nodes(), "storage": "local-lvm", "seedStorage": "proxyfleet",
	}
}

// Serve serves the node pve1 on loopback until the test ends, and returns the settings of a provider for it.
func (c *Cluster) Serve(t testing.TB) map[string]any {
	server := httptest.NewTLSServer(c.Handler())
	t.Cleanup(server.Close)
	config := Config(t)
	config["endpoints"] = []string{server.URL}
	config["fingerprints"] = []string{fingerprint(server.Certificate().Raw)}
	return config
}

func fingerprint(of []byte) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(of)), " ", ":")
}

// With calls use with the current state.
func (c *Cluster) With(use func(*State)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.events) > 0 && !c.events[0].at.After(time.Now()) {
		due := c.events[0]
		c.events = c.events[1:]
		due.do()
	}
	use(&c.state)
}

// after schedules a change some steps from now.
func (c *Cluster) after(steps int, do func()) {
	c.events = append(c.events, event{time.Now().Add(time.Duration(steps) * c.state.Step), do})
	slices.SortStableFunc(c.events, func(a, b event) int { return a.at.Compare(b.at) })
}

func (c *Cluster) begin(node, kind, vmid string) *task {
	t := &task{node: node, kind: kind, vmid: vmid}
	t.id = fmt.Sprintf("UPID:%s:%08X:00000001:%08X:%s:%s:%s:", node, len(c.tasks), time.Now().Unix(), kind, vmid, TokenID)
	c.tasks = append(c.tasks, t)
	return t
}

// History returns all machines that the API has created, in that order.
func (c *Cluster) History() (all []cloudapi.Machine) {
	c.With(func(*State) {
		for _, vm := range c.history {
			all = append(all, vm.Machine)
		}
	})
	return all
}

// Interrupt stops a machine.
func (c *Cluster) Interrupt(incarnation string) {
	c.With(func(s *State) {
		for _, vm := range s.VMs {
			vm.Running = vm.Running && vm.Incarnation != incarnation
		}
	})
}

// Leftovers returns the ISO images that no machine uses.
func (c *Cluster) Leftovers() (all []string) {
	c.With(func(s *State) {
		unused := maps.Clone(s.ISOs)
		for _, vm := range s.VMs {
			delete(unused, vm.seed)
		}
		all = slices.Sorted(maps.Keys(unused))
	})
	return all
}
