package gateway_test

import (
	"bytes"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestCAIsCreatedOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ca.key")
	certificate := func(path string) []byte {
		ca, err := gateway.LoadOrCreateCA(path)
		testenv.Check(t, err)
		return gateway.CertificatePEM(ca)
	}
	first := certificate(path)
	if !x509.NewCertPool().AppendCertsFromPEM(first) || bytes.Contains(first, []byte("PRIVATE")) {
		t.Errorf("clients would get %s", first)
	}
	if !bytes.Equal(first, certificate(path)) {
		t.Error("the file has another CA at the second call")
	}
	if bytes.Equal(certificate(""), certificate("")) {
		t.Error("two CAs without a file are the same")
	}

	testenv.Check(t, os.WriteFile(path, first, 0o600))
	if _, err := gateway.LoadOrCreateCA(path); err == nil {
		t.Error("a file without the key is accepted, or replaced")
	}
}
