package libvirttest

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/hypervisor"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/libvirt"
)

// DeleteUnseen deletes machines that the user has no right to read: by their UUID, or not at all.
func (b *Bed) DeleteUnseen(t *testing.T) {
	d := b.TestDriver(t)
	p := d.Open(t, "fleet-unseen")
	Run(t, p)
	r := Marked(DriverRequest(), "fleet-unseen", "uid-1")
	first := Made(t, p, r)
	if err := p.Delete(t.Context(), RefOf(first)); err != nil {
		t.Fatal(err)
	}
	second := Made(t, p, r)
	volumes := func() string {
		pool, err := d.Conn.Pool(t.Context(), "default-pool")
		if err != nil {
			t.Fatal(err)
		}
		all, err := d.Conn.Volumes(t.Context(), pool)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(all, " ")
	}
	d.DenyReads()
	_, err := p.Get(t.Context(), RefOf(second))
	wantNoRights(t, err)

	before := d.Relay.Calls()
	wantNoRights(t, p.Delete(t.Context(), provider.Ref{ID: second.ID, UID: second.Marks.UID}))
	for _, change := range []uint32{hypervisor.DomainDestroy, hypervisor.DomainUndefineFlags, hypervisor.StorageVolDelete} {
		if d.Relay.Calls()[change] != before[change] {
			t.Errorf("a Delete that names no incarnation has sent call %d", change)
		}
	}
	if err := p.Delete(t.Context(), RefOf(first)); err != nil {
		t.Errorf("Delete of a machine that is gone: %v", err)
	}
	if n, left := d.Count(t), volumes(); n != 1 || strings.Count(left, r.Name) != 2 {
		t.Errorf("of its successor there are %d domains and the volumes %s", n, left)
	}
	if err := p.Delete(t.Context(), RefOf(second)); err != nil {
		t.Errorf("Delete: %v", err)
	}
	if n, left := d.Count(t), volumes(); n != 0 || strings.Contains(left, r.Name) {
		t.Errorf("there are still %d domains and the volumes %s", n, left)
	}
}

func wantNoRights(t testing.TB, err error) {
	t.Helper()
	if e, ok := errors.AsType[*provider.Error](err); !ok || e.Class != provider.ErrPermanent || e.Reason != libvirt.NoRights {
		t.Errorf("the error is %v, want a permanent one with reason %s", err, libvirt.NoRights)
	}
}

// UnknownStatus looks at a machine whose state libvirt has a new number for: it runs if it has an address.
func (b *Bed) UnknownStatus(t *testing.T) {
	d := b.TestDriver(t)
	p := d.Open(t, "fleet-unknown")
	Run(t, p)
	made := Made(t, p, Marked(DriverRequest(), "fleet-unknown", "uid-1"))
	d.Relay.Edit(hypervisor.UnknownState)
	const word = "UnknownState99"
	if in, err := p.Get(t.Context(), RefOf(made)); err != nil || in.State != provider.Running || in.Host == "" || in.Reason != word {
		t.Errorf("with an address it is %+v, %v, want Running and %s", in, err, word)
	}
	d.Judge(func(procedure uint32) hypervisor.Verdict {
		if procedure == hypervisor.DomainInterfaceAddresses {
			return hypervisor.Refuse
		}
		return hypervisor.Pass
	})
	if in, err := p.Get(t.Context(), RefOf(made)); err != nil || in.State != provider.Provisioning || in.Reason != word {
		t.Errorf("without an address it is %+v, %v, want Provisioning and %s", in, err, word)
	}
}

// CallLog reads the log of a few calls: at level debug it has one line for each call of libvirt, with the duration, and else none.
func (b *Bed) CallLog(t *testing.T) {
	d := b.TestDriver(t)
	for level, logs := range map[slog.Level]bool{slog.LevelDebug: true, slog.LevelInfo: false} {
		t.Run(level.String(), func(t *testing.T) {
			var log bytes.Buffer
			env := Environment(t, "fleet-log")
			env.Logger = slog.New(slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: level}))
			p, err := b.New(env, d.Config(t))
			if err != nil {
				t.Fatal(err)
			}
			Run(t, p)
			if _, err := p.List(t.Context()); err != nil { // so that there is a connection
				t.Fatal(err)
			}
			log.Reset()
			before := sum(d.Relay.Calls())
			if _, err := p.List(t.Context()); err != nil {
				t.Fatal(err)
			}
			if _, err := p.Get(t.Context(), provider.Ref{ID: "hosts/one/domains/test", UID: "uid-1"}); provider.ClassOf(err) != provider.ErrNotFound {
				t.Fatal(err)
			}
			want := 0
			if logs {
				want = sum(d.Relay.Calls()) - before
			}
			if lines := strings.Count(log.String(), "\n"); lines != want {
				t.Errorf("the log has %d lines, want %d:\n%s", lines, want, &log)
			}
			for line := range strings.Lines(log.String()) {
				var has struct {
					RPC, Host string
					Took      time.Duration
				}
				if err := json.Unmarshal([]byte(line), &has); err != nil || has.RPC == "" || has.Host != "one" || has.Took <= 0 {
					t.Errorf("a line omits the call, the host or the duration: %s", line)
				}
			}
		})
	}
}

func sum(calls map[uint32]int) (n int) {
	for _, count := range calls {
		n += count
	}
	return n
}
