package gateway_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// certificate returns a self-signed certificate for shop.test and loopback: to serve, to trust, and as a file.
func certificate(t *testing.T) (*tls.Config, *x509.CertPool, string) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "shop.test"}, DNSNames: []string{"shop.test"},
		IPAddresses: []net.IP{{127, 0, 0, 1}}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	roots, file := x509.NewCertPool(), filepath.Join(t.TempDir(), "cert.pem")
	roots.AddCert(must(x509.ParseCertificate(der)))
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}, roots, file
}

// banningShop returns a fixture whose site bans the proxy a and greets the proxy b, and the file of its certificate.
func banningShop(t *testing.T, options ...func(*gateway.Config)) (f *fixture, certFile string) {
	f = overTCP(t, options...)
	f.siteTLS, _, certFile = certificate(t)
	f.proxy("a", f.relayTo(text("captcha")))
	f.proxy("b", f.relayTo(text("welcome")))
	return f, certFile
}

func (f *fixture) url(scheme, user string) string {
	return scheme + "://" + user + ":" + token + "@" + f.address
}

// run runs a program without the proxy settings of the environment, and returns the words of its output.
func (f *fixture) run(program string, args ...string) string {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), 3*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stderr = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + f.TempDir()}, &stderr
	out, err := cmd.Output()
	if err != nil {
		f.Fatalf("%s: %v\n%s%s", program, err, out, &stderr)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

func python(t *testing.T, module string) string {
	testenv.Long(t)
	if _, err := os.Stat("/usr/lib/python3/dist-packages/" + module); err != nil {
		testenv.Unavailable(t, fmt.Errorf("install the package python3-%s to run this test: %w", module, err))
	}
	return "/usr/bin/python3"
}

func TestCurl(t *testing.T) {
	curl := testenv.Installed(t, "curl", "curl")
	for _, scheme := range []string{"http", "socks5h"} {
		f, cert := banningShop(t)
		fetch := func(args ...string) string {
			return f.run(curl, append(args, "-fsS", "--cacert", cert, "-x", f.url(scheme, "curl,session=s"))...)
		}
		f.equal("before the report", fetch("https://shop.test/"), "captcha")
		fetch("-X", "POST", "http://proxyfleet.invalid/banned")
		f.equal("after the report", fetch("https://shop.test/", "http://shop.test/"), "welcomewelcome")
	}
}

func TestPythonRequests(t *testing.T) {
	f, cert := banningShop(t)
	out := f.run(python(t, "requests"), "testdata/fetch.py", f.url("http", "session=s"), f.url("http", "name=z"), cert)
	f.contains(out, "captcha welcome")
	f.contains(out, strings.TrimSpace(f.ask("name=z", connect).body))
}

func TestScrapy(t *testing.T) {
	f, _ := banningShop(t)
	f.equal("pages", f.run(python(t, "scrapy"), "testdata/spider.py", f.url("http", "session=s")), "captcha welcome")
}

func TestJava(t *testing.T) {
	testenv.Installed(t, "javac", "default-jdk-headless")
	f, cert := banningShop(t, func(c *gateway.Config) { c.Ports[0].User = "session=java" })
	_, port, _ := net.SplitHostPort(f.address)
	f.equal("pages", f.run("java", "-XX:TieredStopAtLevel=1", "testdata/Fetch.java", port, cert), "captcha welcome")
}

func TestGit(t *testing.T) {
	git, origin, clone := testenv.Installed(t, "git", "git"), t.TempDir(), t.TempDir()
	f, cert := banningShop(t)
	f.run(git, "init", origin)
	f.run(git, "-C", origin, "-c", "user.name=x", "-c", "user.email=x@shop.test", "commit", "--allow-empty", "-m", "first")
	f.run(git, "-C", origin, "update-server-info")
	f.proxy("c", f.relayTo(http.FileServer(http.Dir(origin)).ServeHTTP))
	f.run(git, "-c", "http.proxy="+f.url("http", "name=c"), "-c", "http.sslCAInfo="+cert, "clone", "https://shop.test/.git", clone)
	f.equal("log", f.run(git, "-C", clone, "log", "--format=%s"), "first")
}
