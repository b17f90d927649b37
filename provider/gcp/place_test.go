package gcp_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/gcp"
	"github.com/proxyfleet/fleet/provider/gcp/gcptest"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/reconcile"
)

const otherProject = "other-project"

// twoProjects serves two projects under one URL.
func twoProjects(t *testing.T) (first, second *gcptest.Server, url string) {
	t.Helper()
	first, second = gcptest.New(gcptest.Config{}), gcptest.New(gcptest.Config{Project: otherProject})
	return first, second, serving(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/"+otherProject+"/") {
			second.ServeHTTP(w, r)
			return
		}
		first.ServeHTTP(w, r)
	})
}

// unnamed is the ID that released versions wrote: without the project.
func unnamed(id string) string { return strings.TrimPrefix(id, "projects/"+project+"/") }

// After a change of project, machines in the old one keep running and can be deleted, and none counts as gone.
func TestAnotherProjectIsConfigured(t *testing.T) {
	first, second, url := twoProjects(t)
	r := named("us-central1-a", "u")
	old := mustCreate(t, open(t, "f", url, nil), r)

	p := open(t, "f", url, map[string]any{"project": otherProject})
	if in, err := p.Get(t.Context(), ref(r)); err != nil || in.State != provider.Running || in.ID != old.ID || in.Incarnation != old.Incarnation {
		t.Errorf("Get returned %+v, %v, want what runs in the first project", in, err)
	}
	if in := mustCreate(t, p, named("us-central1-a", "v")); !strings.HasPrefix(in.ID, "projects/"+otherProject+"/") {
		t.Errorf("Create returned the ID %s, want one in the configured project", in.ID)
	}
	if err := p.Delete(t.Context(), ref(r)); err != nil {
		t.Errorf("Delete returned %v", err)
	}
	if count(first) != 0 || count(second) != 1 {
		t.Errorf("%d and %d machines are left, want that of the second project", count(first), count(second))
	}
	_, err := p.Get(t.Context(), ref(r))
	for _, err := range []error{err, p.Delete(t.Context(), ref(r))} {
		e, ok := err.(*provider.Error)
		if !ok || e.Class != provider.ErrPermanent || e.Reason != provider.NotConfigured || !strings.Contains(err.Error(), project) {
			t.Errorf("for a machine that cannot be found in another project the error is %v, want NotConfigured that names the project", err)
		}
	}
}

// The status of a new machine has an ID that the first release accepts, and the fleet still finds the machine after an edit of the project.
func TestStatusHasShortID(t *testing.T) {
	first, second, url := twoProjects(t)
	store, key := proxy.NewMemory(proxy.MemoryConfig{Fleet: "f"}), proxy.Key{Namespace: "default", Name: "p"}
	at := request("us-central1-a").Placement
	spec := proxy.Spec{Provider: "gcp", Placement: proxy.Placement{Zone: at.Zone, MachineType: at.MachineType, Image: at.Image}}
	if _, err := store.Put(t.Context(), key, proxy.Declaration{Spec: spec}, ""); err != nil {
		t.Fatal(err)
	}
	for _, configured := range []string{project, project, otherProject} { // the finalizer, Create, and the first Get
		p := open(t, "f", url, map[string]any{"project": configured, "allowedClients": []string{"192.0.2.0/24"}})
		r := &reconcile.Reconciler{Fleet: "f", Store: store, Providers: map[string]provider.Provider{"gcp": p}}
		if _, err := r.Reconcile(t.Context(), key); err != nil {
			t.Fatal(err)
		}
	}
	p, err := store.Get(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	want := "zones/us-central1-a/instances/" + provider.Name("f", p.UID)
	if in := p.Status.Instance; in.ID != want || in.Host == "" || count(first) != 1 || count(second) != 0 {
		t.Errorf("the status is %+v with %d and %d machines, want %s running in the first project", p.Status, count(first), count(second), want)
	}
}

// IDs without a project stay valid. Get answers with the project, so that the fleet can note it.
func TestAnIDWithoutItsProject(t *testing.T) {
	cloud, url := start(t, gcptestConfig())
	p := open(t, "f", url, nil)
	r := named("us-central1-a", "u")
	mustCreate(t, p, r)
	old := provider.Ref{ID: unnamed(ref(r).ID), UID: "u"}
	for range 2 { // from the list, and directly
		in, err := p.Get(t.Context(), old)
		if err != nil || in.ID != ref(r).ID || !strings.HasSuffix(in.ID, "/"+old.ID) {
			t.Errorf("Get returned %+v, %v, want the ID %s", in, err, ref(r).ID)
		}
		cloud.Preempt(r.Placement.Zone, r.Name)
		p = open(t, "f", url, nil)
	}
	if err := p.Delete(t.Context(), old); err != nil || count(cloud) != 0 {
		t.Errorf("Delete returned %v, and %d machines are left", err, count(cloud))
	}
	if _, err := p.Get(t.Context(), old); provider.ClassOf(err) != provider.ErrNotFound {
		t.Errorf("Get returned %v, want NotFound", err)
	}
}

// A released version kept the project in the state directory. IDs without a project are of that one, whatever is configured by now.
func TestTheStateDirectoryHasTheProjectOfOldIDs(t *testing.T) {
	_, _, url := twoProjects(t)
	r := named("us-central1-a", "u")
	mustCreate(t, open(t, "f", url, nil), r)
	env := provider.Environment{Fleet: "f", StateDir: t.TempDir()}
	file := filepath.Join(env.StateDir, "project")
	write(t, file, project+"\n")

	p := opened(t, env, url, map[string]any{"project": otherProject})
	old := provider.Ref{ID: unnamed(ref(r).ID), UID: "u"}
	if in, err := p.Get(t.Context(), old); err != nil || in.ID != ref(r).ID {
		t.Errorf("Get returned %+v, %v, want the machine in the first project", in, err)
	}
	if kept, err := os.ReadFile(file); err != nil || string(kept) != project+"\n" {
		t.Errorf("the file has %q, %v now: a released version would look into another project", kept, err)
	}

	write(t, file, "no project\n")
	if _, err := gcp.New(env, []byte(`{"project": "my-project", "provisioning": "spot", "address": "ipv4"}`)); err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("the error for a file without a project is %v, want one that names the file", err)
	}
}
