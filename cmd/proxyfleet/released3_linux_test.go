package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	testworld "github.com/proxyfleet/fleet/internal/testbed/world"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/secret"
)

// thirdRelease is what release 0.3.0 wrote, in the form of secondRelease. ca.pem is its CA without the key.
const thirdRelease = "testdata/released-0.3.0/"

// storedByThird is what the release answered before it ended.
type storedByThird struct {
	stored
	// Lists has some fields of each item of /v1/proxies, /v1/pools and /v1/sources, by name.
	Lists           map[string]map[string]map[string]any
	GatewaySessions []struct{ Name, User string }
}

// TestDataOfThirdRelease checks that data of 0.3.0 also keeps its pools, lists, exits, drains, named clients and CA. The vendor
// and the exit URL fail, so lists and exits can only come from the files.
func TestDataOfThirdRelease(t *testing.T) {
	t.Parallel()
	serveAt(t, "127.63.0.100:24428", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	serveAt(t, "127.63.0.1:24428", answerWithUser)
	serveAt(t, "127.63.0.2:24428", answerWithUser)

	t.Run("file", func(t *testing.T) { readStored[storedByThird](t, thirdRelease+"in-file.json").check(t) })
	t.Run("engine", func(t *testing.T) {
		readStored[storedByThird](t, thirdRelease+"in-engine.json").check(t, "--leases", restoreEngine(t, thirdRelease))
	})
}

// answerWithUser is a vendor's proxy that answers each request itself, with the name of its user.
func answerWithUser(w http.ResponseWriter, r *http.Request) {
	r.Header.Set("Authorization", r.Header.Get("Proxy-Authorization"))
	switch user, password, _ := r.BasicAuth(); {
	case password != "pä,ss-"+user:
		w.WriteHeader(http.StatusProxyAuthRequired)
	case r.URL.Path != "/ip":
		_, _ = io.WriteString(w, user)
	case user == "heir":
		_, _ = io.WriteString(w, "203.0.113.9")
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func tokenOf(name string) string { return "token-of-" + name + "-in-this-test" }

func (was storedByThird) check(t *testing.T, flags ...string) {
	p := newPlace(t)
	testenv.Check(t, os.CopyFS(p.dir, os.DirFS(thirdRelease)))
	incarnations, ca := p.incarnations(), p.restoreCA()
	s := p.launch(append(flags, "--clients-file", p.path("clients"), "--gateway-listen", "127.0.0.1:0", "--gateway-inspect", "site.test",
		"--cooldown-window", "87600h", "--max-cooldown", "87600h", "--max-lease-ttl", "87600h")...).servingWith(tokenOf("boss"))
	s.awaitGoneOn(len(was.Lists["proxies"]) + 1)
	poll.Until(t, "the exit of heir is known", func() bool { return s.list()["heir"].Exit != "" })

	if diff := cmp.Diff(incarnations, p.incarnations()); diff != "" {
		t.Errorf("listeners are others than before (-before +after):\n%s", diff)
	}
	for list, items := range was.Lists {
		poll.For(t, func() string { return s.differencesOf(list, items) })
	}
	if got, err := s.client.CA(t.Context()); err != nil || got != ca {
		t.Errorf("the CA is another: %v", err)
	}
	_, err := s.client.Acquire(t.Context(), lease.Request{Selector: map[string]string{"tag": "leaving"}})
	if !errors.As(err, new(*lease.NoMatch)) {
		t.Errorf("a request for the draining proxy: got %v, want a refusal", err)
	}
	was.checkCooldowns(t, s.client)
	was.checkLeases(t, func(name string) *client.Client {
		c, err := client.New(client.Config{BaseURL: s.url, Token: secret.New(tokenOf(name))})
		testenv.Check(t, err)
		return c
	})
	was.checkGatewaySessions(t, s)
}

// restoreCA signs the stored certificate with a new key, writes both as the release did, and returns the certificate.
func (p *place) restoreCA() string {
	p.t.Helper()
	text, err := os.ReadFile(p.path("ca.pem"))
	testenv.Check(p.t, err)
	block, _ := pem.Decode(text)
	ca, err := x509.ParseCertificate(block.Bytes)
	testenv.Check(p.t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	testenv.Check(p.t, err)
	ca.PublicKey = key.Public()
	block.Bytes, err = x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
	testenv.Check(p.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	testenv.Check(p.t, err)
	certificate := string(pem.EncodeToMemory(block))
	p.write("fleet.ca.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))+certificate)
	return certificate
}

// differencesOf compares the items of a list of the API with the fields that they had.
func (s *server) differencesOf(list string, want map[string]map[string]any) string {
	s.t.Helper()
	var answer map[string]json.RawMessage
	var items []map[string]any
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.url+"/v1/"+list, http.NoBody)
	testenv.Check(s.t, err)
	r.Header.Set("Authorization", "Bearer "+tokenOf("boss"))
	response, err := http.DefaultClient.Do(r)
	testenv.Check(s.t, err)
	defer response.Body.Close()
	testenv.Check(s.t, errors.Join(json.NewDecoder(response.Body).Decode(&answer), json.Unmarshal(answer[list], &items)))
	got := map[string]map[string]any{}
	for _, item := range items {
		name, _ := item["name"].(string)
		if fields, ok := want[name]; ok {
			maps.DeleteFunc(item, func(field string, _ any) bool { return fields[field] == nil })
			got[name] = item
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		return fmt.Sprintf("the %s have changed (-before +after):\n%s", list, diff)
	}
	return ""
}

func (was storedByThird) checkGatewaySessions(t *testing.T, s *server) {
	gateway, err := url.Parse(s.log.find("serving the gateway", "url"))
	testenv.Check(t, err)
	for _, want := range slices.Backward(was.GatewaySessions) {
		gateway.User = url.UserPassword("session="+want.Name+",tier=bought", tokenOf("browser"))
		browser := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(gateway), DisableKeepAlives: true}}
		if got, err := testworld.Get(t.Context(), browser, "http://site.test/"); err != nil || got != want.User {
			t.Errorf("the session %s of the gateway has left %s: %v, %v", want.Name, want.User, got, err)
		}
	}
}
