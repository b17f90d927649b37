package command

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/secret"
)

// certify writes a certificate for loopback, and its key.
func certify(t *testing.T, cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	text, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	for name, block := range map[string]*pem.Block{cert: {Type: "CERTIFICATE", Bytes: der}, key: {Type: "PRIVATE KEY", Bytes: text}} {
		if err := os.WriteFile(name, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// Forwarded requests use TLS and the client's token. A replica forwards only to a leader with the same certificate.
func TestReplicasSpeakTLS(t *testing.T) {
	dir := t.TempDir()
	o := newOptions(t)
	o.certFile, o.keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	certify(t, o.certFile, o.keyFile)
	token := access{tokens: func() []secret.Text { return []secret.Text{secret.New("sesame")} }}
	leader := newReplicaWith(t, o, token, &manifest.Configuration{}, nil)
	o.certFile, o.keyFile = filepath.Join(dir, "cert2.pem"), filepath.Join(dir, "key2.pem")
	certify(t, o.certFile, o.keyFile)
	stranger := newReplicaWith(t, o, token, &manifest.Configuration{}, nil)
	o.certFile, o.keyFile = leader.options.certFile, leader.options.keyFile
	follower := newReplicaWith(t, o, token, &manifest.Configuration{}, nil)
	ctx, end := context.WithCancel(t.Context())
	for _, r := range []*testReplica{leader, stranger, follower} {
		r.elector.other = strings.TrimPrefix(leader.apiServer.URL(), "https://")
		go func() { r.ended <- r.run(ctx) }()
	}
	leader.elector.elect <- struct{}{}
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	ask := func(r *testReplica, token string) string {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, r.apiServer.URL()+"/v1/leases", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+token)
		answer, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		return answer.Status + " " + string(body)
	}
	poll.Until(t, "the leader grants leases", func() bool { return strings.Contains(ask(leader, "sesame"), "no_match") })
	if got := ask(follower, "sesame"); !strings.HasPrefix(got, "409 ") || !strings.Contains(got, "no_match") {
		t.Errorf("through another replica: %s", got)
	}
	if got := ask(follower, "guess"); !strings.HasPrefix(got, "401 ") {
		t.Errorf("without the token: %s", got)
	}
	if got := ask(stranger, "sesame"); !strings.HasPrefix(got, "503 ") || !strings.Contains(got, "has not answered") {
		t.Errorf("through one with another certificate: %s", got)
	}
	end()
	for _, r := range []*testReplica{leader, stranger, follower} {
		if err := <-r.ended; err != nil {
			t.Error(err)
		}
	}
}
