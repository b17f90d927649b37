package kubernetes

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/proxyfleet/fleet/command/internal/clustermode"
)

// The identity is declared, or derived from the namespace if no instance outlives the cluster.
func TestIdentity(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path != "/api/v1/namespaces/fleets" {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403,"message":"not yours"}`)
			return
		}
		fmt.Fprint(w, `{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"fleets","uid":"6ba7b810-9dad-11d1-80b4-00c04fd430c8"}}`)
	}))
	defer server.Close()
	for _, test := range []struct {
		name, flag, id, provider, space string
		want, problem                   string
	}{
		{name: "a flag", flag: "home", provider: "cloud", want: "home"},
		{name: "a configuration", id: "home", provider: "cloud", want: "home"},
		{name: "both", flag: "home", id: "home", want: "home"},
		{name: "a conflict", flag: "home", id: "away", problem: "--fleet-id is home, and the FleetConfiguration says fleetID: away"},
		{name: "a cloud", provider: "cloud", problem: "--fleet-id or a fleetID in the FleetConfiguration is required: instances of provider \"cloud\" outlive the cluster"},
		// UUIDv5 of the namespace's UID, which is that of RFC 9562 for DNS, and the name of the election.
		{name: "no provider outside the cluster", want: "343bb5c0-faa6-5aa1-a77c-c35ac385a282"},
		{name: "a namespace that cannot be read", space: "others", problem: "no --fleet-id is given, and namespace others, from which one would be made, cannot be read: not yours"},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := clustermode.Replica{FleetID: test.id}
			if test.provider != "" {
				r.OutsideProviders = []string{test.provider}
			}
			o := mode{fleetID: test.flag, electionID: "proxyfleet", electionNamespace: test.space}
			got, err := o.identity(t.Context(), r, location{&rest.Config{Host: server.URL}, "fleets"})
			switch {
			case test.problem != "" && (err == nil || !strings.HasPrefix(err.Error(), test.problem)):
				t.Errorf("got %q, %v, want %q", got, err, test.problem)
			case test.problem == "" && (err != nil || got != test.want):
				t.Errorf("got %q, %v, want %q", got, err, test.want)
			}
		})
	}
}

// Without a cluster, the error names the flag and the variable that would find one.
func TestNoClusterIsFound(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	const want = "--kubernetes: no cluster was found: this process is not in one, and neither --kubeconfig nor KUBECONFIG names a file that says where one is"
	if _, err := (&mode{}).locate(); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// A replica alone leads at once, and for as long as it runs.
func TestSoleLeader(t *testing.T) {
	ctx, end := context.WithCancel(t.Context())
	end()
	led := 0
	err := soleLeader{}.Run(ctx, func(context.Context) error { led++; return nil })
	if _, self := (soleLeader{}).Leader(); err != nil || led != 1 || !self || (soleLeader{}).Succeeds() {
		t.Errorf("led %d times, %v", led, err)
	}
}
