package kvm2

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/hypervisor"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/libvirt"
	"github.com/proxyfleet/fleet/provider/internal/libvirt/libvirttest"
)

// long is a budget that no test waits for.
const long = time.Hour

func longBudgets() libvirt.Budgets {
	return libvirt.Budgets{Dial: 10 * time.Second, RPC: long, Start: long, Seed: long, Image: long}
}

// opened opens the provider with other budgets, and runs it.
func opened(t testing.TB, config []byte, b libvirt.Budgets) *machines {
	t.Helper()
	p, err := open(libvirttest.Environment(t, "fleet-one"), config, b)
	if err != nil {
		t.Fatal(err)
	}
	libvirttest.Run(t, p)
	return p
}

func driverRequest(uid string) provider.Request {
	return libvirttest.Marked(libvirttest.DriverRequest(), "fleet-one", uid)
}

// Each kind of call ends with its own budget, even if the operation has time left. The next attempt redoes the partial work.
func TestOverruns(t *testing.T) {
	bed.WantNothingLeft(t)
	d := bed.TestDriver(t)
	for name, c := range map[string]struct {
		procedure uint32
		of        func(*libvirt.Budgets) *time.Duration
	}{
		"StorageVolCreateXML": {hypervisor.StorageVolCreateXML, func(b *libvirt.Budgets) *time.Duration { return &b.RPC }},
		"DomainCreate":        {hypervisor.DomainCreate, func(b *libvirt.Budgets) *time.Duration { return &b.Start }},
		"StorageVolUpload":    {hypervisor.StorageVolUpload, func(b *libvirt.Budgets) *time.Duration { return &b.Seed }},
	} {
		t.Run(name, func(t *testing.T) {
			b := longBudgets()
			*c.of(&b) = 4 * time.Second
			p := opened(t, d.Config(t), b)
			first := libvirttest.Made(t, p, driverRequest("uid-first")) // so that the image is there
			d.Once(c.procedure, hypervisor.Swallow)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := p.Create(ctx, driverRequest("uid-2"))
			wantFailure(t, err, provider.ErrTransient, provider.Timeout)
			if err == nil || !strings.Contains(err.Error(), name+": no answer came within 4s") {
				t.Errorf("the message does not say what gave no answer: %v", err)
			}
			second := libvirttest.Made(t, p, driverRequest("uid-2"))
			for _, in := range []provider.Instance{first, second} {
				if err := p.Delete(t.Context(), libvirttest.RefOf(in)); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// Libvirtd freezes. The first call that exceeds its budget closes the connection: another that is in flight, and would have had
// time, fails once as transient. Dials fail within their budget, and when libvirtd resumes, one new dial is enough.
func TestFrozenLibvirtd(t *testing.T) {
	bed.WantNothingLeft(t)
	d := bed.TestDriver(t)
	b := longBudgets()
	b.RPC, b.Dial = 5*time.Second, 5*time.Second
	d.Fetch(t)
	p := opened(t, d.Config(t), b)
	in := libvirttest.Made(t, p, driverRequest("uid-1"))
	ref, dials := libvirttest.RefOf(in), d.Relay.Calls()[hypervisor.ConnectOpen]

	// The other call starts a machine, so its budget cannot end first.
	starting := make(chan struct{})
	var once sync.Once
	d.Judge(func(procedure uint32) (v hypervisor.Verdict) {
		if procedure == hypervisor.DomainCreate {
			once.Do(func() { close(starting); v = hypervisor.Swallow })
		}
		return v
	})
	other := make(chan error, 1)
	go func() { _, err := p.Create(t.Context(), driverRequest("uid-2")); other <- err }()
	select {
	case <-starting:
	case err := <-other:
		t.Fatalf("Create returned %v before it started the machine", err)
	}
	signal(t, "STOP")
	defer signal(t, "CONT")
	_, err := p.Get(t.Context(), ref)
	wantFailure(t, err, provider.ErrTransient, provider.Timeout)
	wantFailure(t, <-other, provider.ErrTransient, libvirt.ConnectionLost)

	_, silent := p.Get(t.Context(), ref)
	wantFailure(t, silent, provider.ErrTransient, libvirt.LibvirtSilent)
	signal(t, "CONT")
	d.Calm()
	var got provider.Instance
	poll.Until(t, "the provider dials again", func() bool {
		got, err = p.Get(t.Context(), ref)
		return !errors.Is(err, provider.ErrTransient)
	})
	if err != nil || got.Incarnation != in.Incarnation {
		t.Errorf("Get when libvirtd goes on: %+v, %v", got, err)
	}
	if _, err := p.List(t.Context()); err != nil {
		t.Errorf("List when libvirtd goes on: %v", err)
	}
	if now := d.Relay.Calls()[hypervisor.ConnectOpen]; now != dials+1 { // while it is frozen, none comes so far
		t.Errorf("there were %d dials, and are %d", dials, now)
	}
	for _, in := range []provider.Instance{in, libvirttest.Made(t, p, driverRequest("uid-2"))} {
		if err := p.Delete(t.Context(), libvirttest.RefOf(in)); err != nil {
			t.Error(err)
		}
	}
}

// signal sends a signal to libvirtd.
func signal(t testing.TB, name string) {
	bed.Shell(t, "kill -"+name+" $(cat "+bed.Path("libvirtd.pid")+")")
}

// A transfer has its own connection and budget, so another call's timeout does not end it.
func TestImageBesideCalls(t *testing.T) {
	d := bed.TestDriver(t)
	image := bytes.Repeat([]byte("an image"), 1<<10)
	release := make(chan struct{})
	// Each case has its own server and counts one path, so that no late request of another case or test counts.
	asked := func(t *testing.T, b libvirt.Budgets) (_ *machines, requests *atomic.Int32) {
		t.Helper()
		requests = new(atomic.Int32)
		site := http.NewServeMux()
		site.HandleFunc("GET /slow", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", fmt.Sprint(len(image)))
			_, _ = w.Write(image[:len(image)/2])
			w.(http.Flusher).Flush()
			requests.Add(1)
			select {
			case <-release:
				_, _ = w.Write(image[len(image)/2:])
			case <-r.Context().Done():
			}
		})
		url := libvirttest.Serve(t, "127.0.0.1", site) + "/slow"
		p := opened(t, d.Config(t, func(config map[string]any) {
			config["images"] = []any{map[string]any{"name": "slow", "url": url, "sha256": libvirttest.Sum(image), "firmware": "bios"}}
		}), b)
		if in, err := p.Create(t.Context(), driverRequest("uid-1")); err != nil || in.Reason != libvirt.ImageTransfer {
			t.Fatalf("Create returned %+v, %v", in, err)
		}
		poll.Until(t, "half of the image is sent", func() bool { return requests.Load() > 0 })
		return p, requests
	}
	t.Run("too slow", func(t *testing.T) {
		b := longBudgets()
		b.Image = 10 * time.Second
		p, _ := asked(t, b)
		libvirttest.Await(t, "the transfer is given up", func() (bool, error) {
			_, err := p.Create(t.Context(), driverRequest("uid-1"))
			if err != nil {
				wantFailure(t, err, provider.ErrTransient, libvirt.ImageStalled)
			}
			return err != nil, nil
		})
	})
	t.Run("beside a call that hangs", func(t *testing.T) {
		b := longBudgets()
		b.RPC = 5 * time.Second // also bounds the calls that have to succeed
		p, requests := asked(t, b)
		d.Once(hypervisor.ConnectListAllDomains, hypervisor.Swallow)
		_, err := p.List(t.Context())
		wantFailure(t, err, provider.ErrTransient, provider.Timeout)
		close(release)
		libvirttest.Made(t, p, driverRequest("uid-1"))
		if n := requests.Load(); n != 1 {
			t.Errorf("the image was fetched %d times", n)
		}
	})
}

// A check dials and closes a connection of its own. One that gets no answer in time disturbs no call and no later check.
func TestCheck(t *testing.T) {
	d := bed.TestDriver(t)
	p := opened(t, d.Config(t), budgets())
	if _, err := p.List(t.Context()); err != nil { // so that there is the connection that calls share
		t.Fatal(err)
	}
	open, dials := d.Relay.Open(), d.Relay.Calls()[hypervisor.ConnectOpen]
	check := func(atMost time.Duration) provider.TargetStatus {
		ctx, cancel := context.WithTimeout(t.Context(), atMost)
		defer cancel()
		return p.Check(ctx)[0]
	}
	v := check(poll.Patience)
	for _, detail := range []string{"user", "pool", "hostname", "libvirtVersion", "poolState", "poolCapacityGiB", "poolAvailableGiB"} {
		if v.Details[detail] == "" {
			t.Errorf("the check does not say %s: %+v", detail, v)
		}
	}
	d.Once(hypervisor.StoragePoolGetInfo, hypervisor.Swallow)
	began := time.Now()
	if v := check(5 * time.Second); v.Ready || v.Reason != provider.Timeout || time.Since(began) > 20*time.Second {
		t.Errorf("the check of a silent host is %+v, after %v", v, time.Since(began))
	}
	if v := check(poll.Patience); !v.Ready {
		t.Errorf("the check after that is %+v", v)
	}
	if _, err := p.List(t.Context()); err != nil {
		t.Errorf("List after the checks: %v", err)
	}
	if now := d.Relay.Calls()[hypervisor.ConnectOpen]; now != dials+3 {
		t.Errorf("three checks made %d dials", now-dials)
	}
	libvirttest.Await(t, "the checks' connections are closed", func() (bool, error) {
		return d.Relay.Open() == open, fmt.Errorf("%d, before %d", d.Relay.Open(), open)
	})
}

// A delete waits for the create of the same machine, until its deadline. Other machines do not wait.
func TestCreateAndDeleteOfOneName(t *testing.T) {
	d := bed.TestDriver(t)
	p := opened(t, d.Config(t), longBudgets())
	other := libvirttest.Made(t, p, driverRequest("uid-other"))
	reached := make(chan struct{})
	var once sync.Once
	d.Judge(func(procedure uint32) (v hypervisor.Verdict) {
		if procedure == hypervisor.DomainDefineXML {
			once.Do(func() { close(reached); v = hypervisor.Swallow })
		}
		return v
	})
	r := driverRequest("uid-1")
	id, err := p.Plan(r)
	if err != nil {
		t.Fatal(err)
	}
	ref := provider.Ref{ID: id, UID: "uid-1"}
	creating, cancel := context.WithCancel(t.Context())
	defer cancel()
	created := make(chan error, 1)
	go func() { _, err := p.Create(creating, r); created <- err }()
	<-reached
	lookups := d.Relay.Calls()[hypervisor.DomainLookupByName]
	brief, end := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer end()
	if err := p.Delete(brief, ref); provider.ClassOf(err) != provider.ErrTransient {
		t.Errorf("Delete beside Create returned %v, want an error because its time was over", err)
	}
	if now := d.Relay.Calls()[hypervisor.DomainLookupByName]; now != lookups {
		t.Error("Delete did not wait for Create")
	}
	if err := p.Delete(t.Context(), libvirttest.RefOf(other)); err != nil {
		t.Errorf("Delete of another machine: %v", err)
	}
	cancel()
	if err := <-created; provider.ClassOf(err) != provider.ErrCanceled {
		t.Errorf("Create returned %v, want canceled", err)
	}
	if err := p.Delete(t.Context(), ref); err != nil {
		t.Errorf("Delete when Create has ended: %v", err)
	}
}
