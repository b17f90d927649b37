package proxmox_test

import (
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cloudapi"
	"github.com/proxyfleet/fleet/internal/testbed/pvetest"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend/backendtest"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/provider/proxmox"
)

var placement = provider.Placement{Zone: "pve2", Image: pvetest.Image}

func TestOwnAccount(t *testing.T) { backendtest.OwnAccount(t, proxmox.New, "PROXMOX_ACCOUNT") }

func TestConformance(t *testing.T) {
	testenv.Long(t)
	providertest.Run(t, func(t testing.TB) providertest.Harness {
		cluster := pvetest.New()
		cluster.With(func(s *pvetest.State) { s.Step = time.Millisecond })
		config := cluster.Serve(t)
		config["nodes"] = []string{"pve2", "pve3"}
		h := backendtest.Harness(t, proxmox.New, config, placement)
		t.Cleanup(cluster.Heal)
		h.Refused["credentials"] = func(r *provider.Request) { r.Credentials = provider.Credentials{} }
		h.Count = func(testing.TB) (n int) {
			cluster.With(func(s *pvetest.State) { n = len(s.VMs) })
			return n
		}
		h.Plant = func(t testing.TB, r provider.Request) {
			in, err := backendtest.Open(t, proxmox.New, "planter", config).Create(t.Context(), r)
			if err != nil {
				t.Fatal(err)
			}
			<-time.After(5 * time.Millisecond) // its task takes two steps
			if r.Marks == (provider.Marks{}) {
				cluster.With(func(s *pvetest.State) { s.VMs[vmid(in)].Tags = "" })
			}
		}
		h.Inject = func(f providertest.Fault) bool { return inject(cluster, f) }
		return h
	})
}

func vmid(in provider.Instance) string { return strings.Split(in.ID, "/")[3] }

// inject lacks GetRefused: the API cannot delete by incarnation, so the provider deletes nothing that it cannot read.
func inject(cluster *pvetest.Cluster, f providertest.Fault) bool {
	if fault, ok := map[providertest.Fault]cloudapi.Fault{
		providertest.CreateFails:      {Call: "create", Status: 500},
		providertest.CreateUnanswered: {Call: "create", Lose: true},
		providertest.GetFails:         {Call: "status", Status: 500},
		providertest.DeleteFails:      {Call: "stop", Status: 500},
		providertest.DeleteUnanswered: {Call: "destroy", Lose: true},
		providertest.ListFails:        {Call: "list", Status: 500},
		providertest.Hangs:            {Hang: true, Always: true},
	}[f]; ok {
		cluster.Inject(fault)
		return true
	}
	change, ok := map[providertest.Fault]func(*pvetest.State){
		providertest.CheckFails:    func(s *pvetest.State) { s.Down["pve3"] = true },
		providertest.Lags:          func(s *pvetest.State) { s.Lag = 200 * time.Millisecond },
		providertest.UnknownStatus: func(s *pvetest.State) { s.Running = "colo" },
		providertest.OtherAccount:  func(s *pvetest.State) { s.Authority = "another" },
	}[f]
	if ok {
		cluster.With(change)
	}
	return ok
}
