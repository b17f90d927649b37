package proxmox_test

import (
	"encoding/pem"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/pvetest"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend/backendtest"
	"github.com/proxyfleet/fleet/provider/proxmox"
)

func TestAllProblemsAreReported(t *testing.T) {
	_, err := proxmox.New(provider.Environment{Fleet: "Capital"}, []byte(`{"endpoints": ["http://pve1"], "tokenID": "a@pve!id=hunter2",
		"fingerprints": ["AB"], "nodes": ["a", "a"], "bridge": "vmbr0,tag=1", "vlan": 5000, "machineTypes": [{}], "minVMID": 5, "settle": "2s"}`))
	for field := range strings.FieldsSeq("fleetID endpoints[0] tokenID tokenFile fingerprints[0] nodes[1] storage seedStorage bridge vlan machineTypes[0] maxVMID settle") {
		if err == nil || !strings.Contains(err.Error(), field+":") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("want a problem of %s, and no secret: %v", field, err)
		}
	}
}

func TestCheckNamesTheCause(t *testing.T) {
	server := httptest.NewTLSServer(pvetest.New().Handler())
	defer server.Close()
	file := func(content []byte) string {
		path := filepath.Join(t.TempDir(), "file")
		os.WriteFile(path, content, 0o600)
		return path
	}
	ca := file(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	for _, tt := range []struct {
		want string
		edit map[string]any
	}{
		{"", nil},
		{"UntrustedCertificate", map[string]any{"caFile": ""}},
		{"UntrustedCertificate", map[string]any{"caFile": "", "fingerprints": []string{strings.Repeat("ab", 32)}}},
		{"NoCredentials", map[string]any{"tokenFile": t.TempDir()}},
		{"NoCredentials", map[string]any{"tokenFile": file([]byte("hunter2\nmore"))}},
		{"CredentialsRejected", map[string]any{"tokenFile": file([]byte("hunter2"))}},
		{"PermissionDenied", map[string]any{"storage": "ceph"}},
		{"UnknownNode", map[string]any{"nodes": []string{"pve9"}}},
	} {
		config := pvetest.Config(t)
		config["endpoints"], config["caFile"] = []string{server.URL}, ca
		maps.Copy(config, tt.edit)
		got := backendtest.Driver{T: t, Provider: backendtest.Open(t, proxmox.New, "f", config)}.Check()[0]
		if got.Reason != tt.want || got.Ready != (tt.want == "") || strings.Contains(got.Message, "hunter2") {
			t.Errorf("with %v: %+v, want %q", tt.edit, got, tt.want)
		}
	}
}

func TestCheckFindsStorageWithoutDisks(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.With(func(s *pvetest.State) { s.Privileges["/storage/ceph"] = []string{"Datastore.AllocateSpace"} })
		b.config["storage"] = "ceph"
		b.restart()
		if got := b.Check()[0]; got.Reason != "StorageUnavailable" {
			t.Errorf("Check: %+v", got)
		}
	})
}

// The tests pass with the privileges that the manual grants.
func TestManualGrantsThePrivileges(t *testing.T) {
	page, err := os.ReadFile("../../docs/providers/proxmox.md")
	if err != nil {
		t.Fatal(err)
	}
	pvetest.New().With(func(s *pvetest.State) {
		for path, privileges := range s.Privileges {
			if line := " " + path + " " + strings.Join(privileges, ",") + "\n"; !strings.Contains(string(page), line) {
				t.Errorf("the manual does not grant%s", line)
			}
		}
	})
}
