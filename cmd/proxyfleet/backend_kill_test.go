package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cloudapi"
	"github.com/proxyfleet/fleet/internal/testbed/ec2test"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/pvetest"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

func TestProxmoxRandomKills(t *testing.T) {
	t.Parallel()
	b, ours := proxmoxKills(t)
	b.run(t, ours)
}

func proxmoxKills(t *testing.T) (backendKills, *place) {
	hosts, cluster := newStandIns(t), pvetest.New()
	cluster.With(func(s *pvetest.State) {
		s.Step, s.Lag, s.Address = 50*time.Millisecond, 200*time.Millisecond, hosts.host
	})
	return backendKills{
		imitation: cluster, kind: "proxmox", config: cluster.Serve(t), placement: fmt.Sprintf("image: %q", pvetest.Image),
		zones: []string{"pve1", "pve2", "pve3"}, changes: []string{"upload", "create", "stop", "destroy", "deleteSeed"},
	}, hosts.place
}

func TestEC2RandomKills(t *testing.T) {
	t.Parallel()
	b, ours := ec2Kills(t)
	b.run(t, ours)
}

func ec2Kills(t *testing.T) (backendKills, *place) {
	hosts, region := newStandIns(t), ec2test.New()
	region.With(func(s *ec2test.State) {
		s.Step, s.Lag, s.Alternate, s.PageSize, s.Address = 50*time.Millisecond, 500*time.Millisecond, true, 50, hosts.host
	})
	return backendKills{
		imitation: region, kind: "ec2", config: region.Serve(t), placement: "machineType: t3.micro, image: " + ec2test.Image,
		zones: []string{"us-east-1a", "us-east-1b"}, changes: []string{"RunInstances", "TerminateInstances"},
	}, hosts.place
}

// imitation is a simulated backend.
type imitation interface {
	Inject(cloudapi.Fault)
	Heal()
	Interrupt(incarnation string)
	History() []cloudapi.Machine
	Leftovers() []string
}

// backendKills kills a fleet on a backend without unique names, beside another fleet whose proxies have the same names.
type backendKills struct {
	imitation
	kind, placement string
	config          map[string]any
	zones           []string
	changes         []string // the calls that change something
}

// run checks that no instance is doubled, that nothing is left, and that the other fleet is untouched.
//
// KILLS sets the number of kills. SEED repeats the choices of an earlier run.
func (b backendKills) run(t *testing.T, ours *place) {
	testenv.Long(t)
	seed := number("SEED", int(time.Now().UnixNano()%1e9))
	t.Logf("SEED=%d", seed)
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	pick := func(from []string) string { return from[random.IntN(len(from))] }
	b.config["settle"] = "5s"
	names, zones := []string{"p0", "p1", "p2", "p3"}, map[string]string{}
	for _, name := range names {
		zones[name] = b.zones[0]
	}
	theirs, theirZones := newPlace(t), maps.Clone(zones)
	b.declare(theirs, "theirs", theirZones)
	other := theirs.start("--drift-poll", "10s", "--provisioning-poll", "200ms")
	b.settled(other, "theirs", theirZones)
	untouched := len(b.History())

	start := func() *server {
		return ours.start("--last-retry", "500ms", "--drain-timeout", "500ms", "--provisioning-poll", "200ms", "--deletion-poll", "200ms",
			"--gc-interval", "1s", "--gc-min-age", "1s", "--allow-delete", "4")
	}
	b.declare(ours, "ours", zones)
	s := start()
	b.settled(s, "ours", zones)
	kills, atCalls := number("KILLS", 5), 0
	for range kills {
		name := pick(names)
		if zones[name] = pick(b.zones); random.IntN(4) == 0 {
			delete(zones, name)
		}
		b.declare(ours, "ours", zones)
		if all := b.existing("ours"); len(all) > 0 && random.IntN(3) == 0 {
			b.Interrupt(all[random.IntN(len(all))].Incarnation)
		}
		victim, hit := s, make(chan struct{})
		b.Inject(cloudapi.Fault{Call: pick(b.changes), Status: 500 * random.IntN(2), Before: func() { _ = victim.cmd.Process.Kill(); close(hit) }})
		b.Inject(cloudapi.Fault{Call: pick(b.changes), Lose: true})
		b.Inject(cloudapi.Fault{Skip: random.IntN(30), Status: 503})
		select {
		case <-hit:
			atCalls++
		case <-time.After(time.Duration(random.Int64N(int64(3 * time.Second)))):
		}
		s.kill()
		b.Heal()
		s = start()
	}
	zones["p0"] = b.zones[0]
	b.declare(ours, "ours", zones)
	b.settled(s, "ours", zones)
	granted, err := s.client.Acquire(t.Context(), lease.Request{Wait: leaseWait})
	if err != nil {
		t.Fatal(err)
	}
	ours.target.crawl(t, granted.Leases[0].Proxy.RevealURL())

	s.kill()
	b.declare(ours, "ours", nil)
	b.settled(start(), "ours", nil)
	b.settled(other, "theirs", theirZones)
	poll.For(t, func() string {
		if left := b.Leftovers(); len(left) > 0 {
			return fmt.Sprint("left behind: ", left)
		}
		return ""
	})
	last := map[string]cloudapi.Machine{}
	for i, m := range b.History() {
		if before, ok := last[m.Fleet+m.UID]; ok && (before.Gone.IsZero() || before.Gone.After(m.Created)) {
			t.Errorf("%s was made at %v, while %s of the same proxy existed until %v", m.Incarnation, m.Created, before.Incarnation, before.Gone)
		}
		if last[m.Fleet+m.UID] = m; m.Fleet == "theirs" && i >= untouched {
			t.Errorf("the other fleet had to make %s", m.Incarnation)
		}
	}
	t.Logf("%d kills, %d of them at a call that changes something; %d machines", kills, atCalls, len(b.History())-untouched)
}

// declare writes the documents of proxies by their zones.
func (b backendKills) declare(p *place, fleet string, zones map[string]string) {
	config, _ := json.Marshal(b.config)
	documents := []string{fmt.Sprintf(`apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: %s
healthCheck: {url: %q, interval: 1s, timeout: 5s}
providers: [{name: here, type: %s, config: %s}]
`, fleet, p.target.plain.URL+"/healthz", b.kind, config), login("")}
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		documents = append(documents, declared{name: name, more: fmt.Sprintf("placement: {zone: %s, %s}", zones[name], b.placement)}.String())
	}
	p.write("fleet.yaml", documents...)
}

func (b backendKills) existing(fleet string) []cloudapi.Machine {
	return slices.DeleteFunc(cloudapi.Existing(b.History()), func(m cloudapi.Machine) bool { return m.Fleet != fleet })
}

// settled waits until each proxy is Ready on a machine in its zone, and the fleet has no other.
func (b backendKills) settled(s *server, fleet string, zones map[string]string) {
	s.t.Helper()
	poll.For(s.t, func() string {
		all, machines := s.list(), b.existing(fleet)
		if len(all) != len(zones) || len(machines) != len(zones) {
			return fmt.Sprintf("want %v, there are %+v on %d machines", zones, all, len(machines))
		}
		for name, p := range all {
			if p.Phase != "Ready" || !slices.ContainsFunc(machines, func(m cloudapi.Machine) bool { return m.UID == p.UID && m.Zone == zones[name] && m.Running }) {
				return fmt.Sprintf("%s should be Ready in %s, and is %+v", name, zones[name], p)
			}
		}
		return ""
	})
}
