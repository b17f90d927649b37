package share

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

func TestOnlyCallerReadsCredentials(t *testing.T) {
	caller, _ := newKeyring()
	other, _ := newKeyring()
	holder, _ := newKeyring()
	sent, err := holder.seal(lease.Endpoint{Password: secret.New("hunter2")}, caller.publicKey())
	if err != nil {
		t.Fatal(err)
	}
	if message, err := json.Marshal(sent); err != nil || strings.Contains(string(message), "hunter2") {
		t.Errorf("the message is %s, %v", message, err)
	}
	if _, err := other.open(sent); err == nil {
		t.Error("another client can read the credentials")
	}
}
