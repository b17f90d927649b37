package proxmox_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cloudapi"
	"github.com/proxyfleet/fleet/internal/testbed/pvetest"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend/backendtest"
	"github.com/proxyfleet/fleet/provider/internal/upgradetest"
	"github.com/proxyfleet/fleet/provider/proxmox"
)

// step is the duration of each step of a task.
const step = 5 * time.Second

// bed is a cluster and a provider with its default delays, in virtual time.
type bed struct {
	backendtest.Driver
	*pvetest.Cluster
	config  map[string]any
	request provider.Request
}

func bubble(t *testing.T, test func(*testing.T, *bed)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{Cluster: pvetest.New(), config: pvetest.Config(t), request: backendtest.Request("u", placement)}
		b.T = t
		b.With(func(s *pvetest.State) { s.Step = step })
		b.restart()
		test(t, b)
	})
}

func (b *bed) restart() provider.Provider {
	b.Provider = backendtest.Open(b.T, proxmox.New, backendtest.Fleet, b.config)
	proxmox.Over(b.Provider, cloudapi.InMemory{Handler: b.Handler()})
	return b.Provider
}

// change edits the cluster, and lets the provider's cache expire.
func (b *bed) change(edit func(*pvetest.State)) {
	b.With(edit)
	time.Sleep(time.Minute)
}

// audit runs the collection of seeds, and checks what the cluster has made and still has.
func (b *bed) audit(made, existing int) {
	b.T.Helper()
	go b.Provider.(provider.Runner).Run(b.T.Context())
	time.Sleep(10 * time.Minute)
	all := len(b.History())
	b.With(func(s *pvetest.State) {
		if all != made || len(s.VMs) != existing || len(s.ISOs) != existing {
			b.T.Errorf("%d machines were made, and %d exist with %d seeds; want %d and %d", all, len(s.VMs), len(s.ISOs), made, existing)
		}
	})
}

func TestLateDeleteSparesSuccessor(t *testing.T) {
	for _, call := range []string{"status", "task", "tasks"} { // before the stop, during it, and before the removal
		t.Run(call, func(t *testing.T) {
			bubble(t, func(t *testing.T, b *bed) {
				old, slow := b.Boot(b.request), b.Provider
				b.With(func(s *pvetest.State) { s.Step = time.Millisecond })
				b.restart()
				var next provider.Instance
				b.Inject(cloudapi.Fault{Call: call, Before: func() { b.Remove(old); next = b.Boot(b.request) }})
				b.WantError(slow.Delete(t.Context(), backendtest.Ref(old)), "")
				b.audit(2, 1)
				b.Want(next, "Running")
			})
		})
	}
}

func TestCreatesThroughDifferentNodesMakeOneMachine(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.With(func(s *pvetest.State) { s.Lag = 20 * time.Second })
		var group sync.WaitGroup
		for i := range 8 {
			r := b.request
			r.Placement.Zone = fmt.Sprint("pve", 1+i%3)
			b.config["endpoints"] = []string{"https://" + r.Placement.Zone}
			p := b.restart()
			group.Go(func() {
				if _, err := p.Create(t.Context(), r); err != nil && !errors.Is(err, provider.ErrTransient) {
					t.Error(err)
				}
			})
		}
		group.Wait()
		b.audit(1, 1)
	})
}

func TestUntrustworthyAnswersAreErrors(t *testing.T) {
	for want, edit := range map[string]func(*pvetest.State){
		"permanent/PermissionDenied": func(s *pvetest.State) { s.Privileges["/vms"] = []string{"VM.Allocate", "VM.PowerMgmt"} },
		"transient/NoQuorum":         func(s *pvetest.State) { s.NoQuorum["pve1"], s.NoQuorum["pve2"] = true, true },
		"permanent/AccountChanged":   func(s *pvetest.State) { s.Authority = "reinstalled"; clear(s.VMs) },
		"transient/Unreachable":      func(s *pvetest.State) { s.Down["pve1"], s.Down["pve2"] = true, true },
	} {
		t.Run(want, func(t *testing.T) {
			bubble(t, func(t *testing.T, b *bed) {
				in := b.Boot(b.request)
				b.change(edit)
				b.Want(in, want)
				_, err := b.List(t.Context())
				b.WantError(err, want)
				_, err = b.Create(t.Context(), b.request)
				b.WantError(err, want)
				b.WantError(b.Delete(t.Context(), backendtest.Ref(in)), want)
				if got := b.Check()[0]; !strings.HasSuffix(want, "/"+got.Reason) {
					t.Errorf("Check: %+v", got)
				}
			})
		})
	}
}

func TestForeignResponseProvesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		for _, body := range []string{"", "<html>", "{}", `{"data":null}`, `{"data":{}}`} {
			b.Inject(cloudapi.Fault{Call: "list", Status: 200, Body: body})
			_, err := b.List(t.Context())
			b.WantError(err, "transient/UnexpectedResponse")
		}
	})
}

func TestNodeDownReplacesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		elsewhere := b.Boot(b.request)
		in := b.Boot(backendtest.Request("v", provider.Placement{Zone: "pve1", Image: pvetest.Image}))
		b.change(func(s *pvetest.State) { s.Down["pve1"] = true }) // also the first endpoint
		b.Want(in, "transient/NodeDown")
		b.Want(elsewhere, "Running")
		b.Listed(2)
		b.audit(2, 2)
		b.change(func(s *pvetest.State) { clear(s.Down) })
		b.Want(in, "Running")
	})
}

func TestLostCreateIsMetAfterImport(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.Inject(cloudapi.Fault{Call: "create", Lose: true})
		for range 2 {
			_, err := b.Create(t.Context(), b.request)
			b.WantError(err, "transient/Locked")
			b.restart()
		}
		time.Sleep(step)
		b.Boot(b.request)
		b.audit(1, 1)
	})
}

// Between its import and its start a machine is stopped, and the fleet would replace it.
func TestNewMachineIsNeverStopped(t *testing.T) {
	bubble(t, func(_ *testing.T, b *bed) {
		in := b.Make(b.request)
		b.Want(in, "Provisioning")
		time.Sleep(step)
		b.restart()
		b.Want(in, "Provisioning")
		b.Inject(cloudapi.Fault{Call: "tasks", Before: func() { time.Sleep(step) }})
		b.Want(in, "Provisioning")
		b.Want(in, "Running")
	})
}

func TestDestroyedLockIsNeitherGoneNorTaken(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		in := b.Boot(b.request)
		b.Inject(cloudapi.Fault{Call: "destroy", Lose: true})
		b.WantError(b.Delete(t.Context(), backendtest.Ref(in)), "transient/Unreachable")
		b.Want(in, "Terminating")
		time.Sleep(step)
		b.Want(in, "transient/Locked")
		_, err := b.Create(t.Context(), b.request)
		b.WantError(err, "transient/Locked")
		time.Sleep(step)
		b.Want(in, "not_found")
	})
}

func TestDeleteLeavesNothingBesideOfflineStorage(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.With(func(s *pvetest.State) { s.OfflineStorage = "backups" })
		b.Remove(b.Boot(b.request))
		if left := b.Leftovers(); len(left) > 0 {
			t.Errorf("left: %v", left)
		}
	})
}

func TestFailedRemovalIsAnError(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		const cause = "can't lock file '/var/lock/qemu-server/lock.conf' - got timeout"
		in := b.Boot(b.request)
		b.With(func(s *pvetest.State) { s.DestroyFails = cause })
		for range 2 {
			err := b.Delete(t.Context(), backendtest.Ref(in))
			if b.WantError(err, "transient/TaskFailed"); !strings.Contains(err.Error(), cause) {
				t.Errorf("Delete returned %v, want the cause", err)
			}
		}
		b.With(func(s *pvetest.State) { s.DestroyFails = "" })
		b.Remove(in)
		b.audit(1, 0)
	})
}

// The fleet would replace a machine that is Stopped.
func TestRebootOfNodeStopsNoMachine(t *testing.T) {
	for _, stage := range []time.Duration{step, 5 * time.Minute, 9 * time.Minute} {
		bubble(t, func(t *testing.T, b *bed) {
			b.config["endpoints"] = []string{"https://pve1"}
			b.restart()
			in := b.Boot(b.request)
			b.Reboot(placement.Zone, int(stage/step))
			for began := time.Now(); time.Since(began) < 5*stage; time.Sleep(stage / 5) {
				b.restart() // a new process knows nothing of the past
				if got := b.State(in); got != "Provisioning" && got != "transient/NodeDown" {
					t.Fatalf("%v into a reboot of %v, the machine is %s", time.Since(began), 5*stage, got)
				}
			}
			b.Await(in, "Running")
			b.Interrupt(in.Incarnation)
			b.Await(in, "Stopped")
		})
	}
}

func TestDeleteDoesNotWaitForRestartedNode(t *testing.T) {
	bubble(t, func(_ *testing.T, b *bed) {
		in := b.Boot(b.request)
		b.Reboot(placement.Zone, 100)
		b.Remove(in)
	})
}

func TestCloneIsNotOurs(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		in := b.Boot(b.request)
		b.With(func(s *pvetest.State) { s.VMs["101"] = &pvetest.VM{Node: "pve1", Tags: s.VMs[vmid(in)].Tags} })
		b.Listed(1)
		in.ID = strings.Replace(in.ID, vmid(in), "101", 1)
		b.Remove(in)
		if n := b.Requests()["destroy"]; n > 0 {
			t.Errorf("%d machines were destroyed", n)
		}
	})
}

func TestInterruptedDeleteLeavesNothing(t *testing.T) {
	for finished, requests := false, 0; !finished && !t.Failed(); requests++ {
		bubble(t, func(t *testing.T, b *bed) {
			in := b.Boot(b.request)
			b.Inject(cloudapi.Fault{Skip: requests, Status: 500, Always: true})
			finished = b.Delete(t.Context(), backendtest.Ref(in)) == nil
			b.Heal()
			b.restart()
			b.Remove(in)
			b.audit(1, 0)
		})
	}
}

func TestCollectionSparesSeedsOfOthersAndOfPendingCreates(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		seed := func(fleet string, created time.Time) string {
			return fmt.Sprintf("pve1/proxyfleet:iso/proxyfleet.%s.200.%d.00000000-0000-4000-8000-000000000000.iso", fleet, created.Unix())
		}
		kept := []string{"pve1/proxyfleet:iso/debian.iso", seed("f", time.Now().Add(2*time.Minute)), seed("ff", time.Now())}
		b.With(func(s *pvetest.State) {
			for _, name := range append(kept, seed("f", time.Now())) {
				s.ISOs[name] = nil
			}
		})
		go b.Provider.(provider.Runner).Run(t.Context())
		time.Sleep(4 * time.Minute)
		if got := b.Leftovers(); !slices.Equal(got, kept) {
			t.Errorf("kept %q, want %q", got, kept)
		}
	})
}

func TestMigratedMachineIsFound(t *testing.T) {
	bubble(t, func(_ *testing.T, b *bed) {
		in := b.Boot(b.request)
		b.change(func(s *pvetest.State) { s.Running, s.VMs[vmid(in)].Lock = "paused", "migrate" })
		b.Want(in, "Running")
		b.With(func(s *pvetest.State) { s.Running, s.VMs[vmid(in)].Lock, s.VMs[vmid(in)].Node = "running", "", "pve3" })
		b.Want(in, "Running")
		b.Remove(b.Make(b.request))
		b.audit(1, 0)
	})
}

func TestFailedTaskIsCreateFailed(t *testing.T) {
	for status, want := range map[string]string{
		"unable to create VM - zfs error: cannot create 'vm-disk': out of space": "quota_exceeded/StorageFull",
		"unable to create VM - Permission check failed (/, Sys.Modify)":          "permanent/PermissionDenied",
		"interrupted by signal": "transient/TaskFailed",
	} {
		bubble(t, func(t *testing.T, b *bed) {
			b.With(func(s *pvetest.State) { s.CreateFails = status })
			in := b.Make(b.request)
			time.Sleep(time.Minute)
			_, err := b.Get(t.Context(), backendtest.Ref(in))
			b.WantError(err, want)
			if e := err.(*provider.Error); !e.CreateFailed || !strings.Contains(e.Error(), status) {
				t.Errorf("Get: %#v", e)
			}
			b.audit(1, 0)
		})
	}
}

func TestFailedStartShowsItsCause(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		in := b.Make(b.request)
		b.change(func(s *pvetest.State) { s.StartFails = "bridge 'vmbr0' does not exist" })
		if got, err := b.Get(t.Context(), backendtest.Ref(in)); got.State != provider.Stopped || !strings.Contains(got.Message, "vmbr0") {
			t.Errorf("Get: %+v, %v", got, err)
		}
	})
}

func TestAddressFollowsTheAgent(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		in := b.Boot(b.request)
		for _, tt := range []struct{ reported, want string }{
			{"", "192.0.2.1"}, {"127.0.0.1", "192.0.2.1"}, {"192.0.2.2", "192.0.2.2"}, {"2001:db8::1", "2001:db8::1"},
		} {
			b.With(func(s *pvetest.State) {
				s.NoAgent, s.Address = tt.reported == "", func(string) string { return tt.reported }
			})
			time.Sleep(10 * time.Minute)
			if got, err := b.Get(t.Context(), backendtest.Ref(in)); got.Host != tt.want {
				t.Errorf("the agent reports %q: %+v, %v; want %s", tt.reported, got, err, tt.want)
			}
		}
	})
}

// Proxmox VE has no quota, but only three workers per node.
func TestRequestsPerHour(t *testing.T) {
	for _, proxies := range backendtest.Sizes() {
		bubble(t, func(t *testing.T, b *bed) {
			b.With(func(s *pvetest.State) { s.Step = 0 })
			b.config["allowedClients"] = []string{"192.0.2.0/24"}
			go b.restart().(provider.Runner).Run(t.Context())
			if got, most := b.Hourly(proxies, placement, b.Requests), 1200+12*proxies; got > most {
				t.Errorf("%d requests an hour, want at most %d", got, most)
			}
		})
	}
}

func TestUpgradeReplacesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		upgradetest.Keeps(t, b.Provider, placement, "v1-000bbf342e2c9da4602eb4fcb379f5b0")
	})
}
