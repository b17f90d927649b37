// Package backendtest has what the tests of the providers for HTTP APIs share.
package backendtest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/secret"
)

// Fleet is the fleet of [Request].
const Fleet = "f"

// patience covers the boot of a real machine, and the longest Settle.
const patience = 15 * time.Minute

// Open returns a provider for the settings.
func Open(t testing.TB, open provider.Constructor, fleet string, config map[string]any) provider.Provider {
	t.Helper()
	raw, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	p, err := open(provider.Environment{Fleet: fleet}, raw)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Request returns a request with a random password.
func Request(uid string, at provider.Placement) provider.Request {
	return provider.Request{
		Name: provider.Name(Fleet, uid), Marks: provider.Marks{Fleet: Fleet, UID: uid, Hash: "v1-1"}, Placement: at, Port: 3128,
		CloudInit:   secret.New("#cloud-config\n# " + rand.Text()),
		Credentials: provider.Credentials{Username: secret.New(rand.Text()), Password: secret.New(rand.Text())},
	}
}

// Harness returns a harness without faults. When the test ends, it deletes the instances of all fleets that were opened.
func Harness(t testing.TB, open provider.Constructor, config map[string]any, at provider.Placement) providertest.Harness {
	opened := map[string]provider.Provider{}
	t.Cleanup(func() {
		for _, p := range opened {
			poll.Within(t, patience, func() string { return deleteAll(context.WithoutCancel(t.Context()), p) })
		}
	})
	return providertest.Harness{
		Open: func(t testing.TB, fleet string) provider.Provider {
			opened[fleet] = Open(t, open, fleet, config)
			return opened[fleet]
		},
		Request:  func() provider.Request { return Request("", at) },
		Outlives: true,
		Settle:   poll.Patience,
		Refused: map[string]func(*provider.Request){
			"placement.zone":        func(r *provider.Request) { r.Placement.Zone = "no zone" },
			"placement.machineType": func(r *provider.Request) { r.Placement.MachineType = "no type" },
			"placement.image":       func(r *provider.Request) { r.Placement.Image += ",backup=0" },
			"placement.diskSizeGb":  func(r *provider.Request) { r.Placement.DiskSizeGb = 1 << 40 },
		},
	}
}

// deleteAll deletes what p lists, and describes what is left.
func deleteAll(ctx context.Context, p provider.Provider) (left string) {
	all, err := p.List(ctx)
	if err != nil {
		return err.Error()
	}
	for _, in := range all {
		left += fmt.Sprintf("%s is left (%v)\n", in.ID, p.Delete(ctx, Ref(in)))
	}
	return left
}

// OwnAccount runs the conformance suite on a real backend. The variable names a YAML file with the fields config and placement.
func OwnAccount(t *testing.T, open provider.Constructor, variable string) {
	if os.Getenv(variable) == "" {
		t.Skipf("set %s to run the suite on a real backend; see the provider's page", variable)
	}
	content, err := os.ReadFile(os.Getenv(variable))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Config    map[string]any
		Placement provider.Placement
	}
	if err := yaml.UnmarshalStrict(content, &file); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t, open, Fleet, file.Config).List(t.Context()); err != nil { // else each case would wait in vain
		t.Fatal(err)
	}
	providertest.Run(t, func(t testing.TB) providertest.Harness {
		h := Harness(t, open, file.Config, file.Placement)
		h.Settle = patience
		return h
	})
}

// Ref returns the ref of an incarnation.
func Ref(in provider.Instance) provider.Ref {
	return provider.Ref{ID: in.ID, UID: in.Marks.UID, Incarnation: in.Incarnation}
}

// Driver calls a provider as a fleet does, and fails the test at what a fleet would not expect.
type Driver struct {
	T *testing.T
	provider.Provider
}

// Make repeats a Create until it returns an incarnation.
func (d Driver) Make(r provider.Request) (in provider.Instance) {
	d.T.Helper()
	poll.Within(d.T, patience, func() string {
		var err error
		if in, err = d.Create(d.T.Context(), r); err != nil {
			d.T.Fatal(err)
		}
		if in.Incarnation == "" {
			return in.Message
		}
		return ""
	})
	return in
}

// Boot makes an instance and waits until it runs.
func (d Driver) Boot(r provider.Request) provider.Instance {
	d.T.Helper()
	in := d.Make(r)
	d.Await(in, "Running")
	in, err := d.Get(d.T.Context(), Ref(in))
	d.WantError(err, "")
	return in
}

// Remove deletes an instance and waits until it is gone.
func (d Driver) Remove(in provider.Instance) {
	d.T.Helper()
	d.WantError(d.Delete(d.T.Context(), Ref(in)), "")
	d.Await(in, "not_found")
}

// State returns the state of an instance, or else the class of Get's error, with "/" and its reason if it has one.
func (d Driver) State(in provider.Instance) string {
	now, err := d.Get(d.T.Context(), Ref(in))
	return string(now.State) + describe(err)
}

func describe(err error) string {
	if reason := backend.Reason(err); reason != "" {
		return string(provider.ClassOf(err)) + "/" + reason
	}
	return string(provider.ClassOf(err))
}

// Await polls until State returns want.
func (d Driver) Await(in provider.Instance, want string) {
	d.T.Helper()
	poll.Within(d.T, patience, func() string {
		if got := d.State(in); got != want {
			return fmt.Sprintf("the instance is %s, want %s", got, want)
		}
		return ""
	})
}

// Want checks the result of State.
func (d Driver) Want(in provider.Instance, want string) {
	d.T.Helper()
	if got := d.State(in); got != want {
		d.T.Fatalf("the instance is %s, want %s", got, want)
	}
}

// WantError checks an error as State describes it.
func (d Driver) WantError(err error, want string) {
	d.T.Helper()
	if got := describe(err); got != want {
		d.T.Fatalf("the error is %q (%v), want %q", got, err, want)
	}
}

// Listed returns the result of List, which must have count instances.
func (d Driver) Listed(count int) []provider.Instance {
	d.T.Helper()
	all, err := d.List(d.T.Context())
	if err != nil || len(all) != count {
		d.T.Fatalf("List returned %+v and %v, want %d instances", all, err, count)
	}
	return all
}

// Check returns the statuses of the provider's targets.
func (d Driver) Check() []provider.TargetStatus {
	checker, _ := provider.As[provider.Checker](d.Provider)
	return checker.Check(d.T.Context())
}

// Sizes returns the numbers of proxies for [Driver.Hourly]. The largest needs CONFORMANCE=all.
func Sizes() []int {
	if os.Getenv("CONFORMANCE") == "all" {
		return []int{10, 100, 1000}
	}
	return []int{10, 100}
}

// Hourly boots proxies in virtual time and returns their requests per hour. It counts ten minutes, with a Get per proxy and a check
// in each, and one List. The provider must allow proxies without credentials, whose hashes would take most of the time.
func (d Driver) Hourly(proxies int, at provider.Placement, requests func() map[string]int) int {
	var all []provider.Instance
	for n := range proxies {
		r := Request(fmt.Sprint("u", n), at)
		r.Credentials = provider.Credentials{}
		all = append(all, d.Make(r))
	}
	<-time.After(time.Minute)
	minute := func() {
		for _, in := range all {
			<-time.After(time.Minute / time.Duration(proxies))
			d.Want(in, "Running")
		}
		d.Check()
	}
	minute()
	d.Listed(proxies)
	before := requests()[""]
	for range 10 {
		minute()
	}
	d.Listed(proxies)
	hourly := 6 * (requests()[""] - before)
	d.T.Logf("%d proxies: %d requests to create them, then %d an hour", proxies, before, hourly)
	return hourly
}
