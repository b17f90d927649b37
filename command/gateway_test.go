package command

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// vendor is a proxy that answers for every site itself. Its pages are "begin end".
type vendor struct {
	address string
	kill    func()
}

// startVendor returns a proxy that calls midway in the middle of each tunnel's page.
func startVendor(t *testing.T, midway func()) vendor {
	p := mocknet.Loopback(t).StartProxy(mocknet.ProxyConfig{Intercept: func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodConnect {
			w.WriteHeader(http.StatusNoContent)
			return true
		}
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		io.WriteString(c, mocknet.Confirmation+"begin ") // in one piece, so that no kill falls between them
		midway()
		io.WriteString(c, "end")
		return true
	}})
	return vendor{p.Address(), p.Kill}
}

// listFlags returns the flags of run for a list of vendors.
func listFlags(t *testing.T, vendors ...vendor) []string {
	var lines []string
	for _, v := range vendors {
		lines = append(lines, v.address+"\n")
	}
	path := filepath.Join(t.TempDir(), "proxies.txt")
	replaceFile(t, path, strings.Join(lines, ""))
	return []string{"run", "--proxies", path, "--proxies-probe-url", "http://" + vendors[0].address, "--listen", "127.0.0.1:0"}
}

// background is a command that runs until stop is called or the test ends.
type background struct {
	t    *testing.T
	log  double.Log
	stop func()
}

func startCommand(t *testing.T, args ...string) *background {
	b, ended := &background{t: t}, make(chan int)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- Program{}.Run(ctx, args, &b.log, &b.log) }()
	b.stop = sync.OnceFunc(func() {
		cancel()
		if code := <-ended; code != 0 {
			t.Errorf("exit code %d:\n%s", code, &b.log)
		}
	})
	t.Cleanup(b.stop)
	return b
}

// address waits for the URL that the log has after a value, and returns its host and port.
func (b *background) address(value string) string {
	pattern := regexp.MustCompile(`"` + value + `","url":"https?://([^"]+)`)
	poll.Until(b.t, value, func() bool { return pattern.MatchString(b.log.String()) })
	return pattern.FindStringSubmatch(b.log.String())[1]
}

// download returns the page of a tunnel through a gateway, or else the status line.
func download(gateway, login, destination string) string {
	c, err := net.Dial("tcp", gateway)
	if err != nil {
		return err.Error()
	}
	return downloadOver(c, login, destination)
}

func downloadOver(c net.Conn, login, destination string) string {
	defer c.Close()
	c.SetDeadline(time.Now().Add(2 * time.Minute))
	fmt.Fprintf(c, "CONNECT %s HTTP/1.1\r\nProxy-Authorization: Basic %s\r\n\r\n", destination, base64.StdEncoding.EncodeToString([]byte(login)))
	answer, _ := io.ReadAll(c)
	if head, page, _ := strings.Cut(string(answer), "\r\n\r\n"); strings.HasPrefix(head, "HTTP/1.1 200") {
		return page
	}
	return between(string(answer), " ", "\r")
}

func wantDownload(t *testing.T, gateway, login, want string) {
	t.Helper()
	if got := download(gateway, login, "shop.test:443"); !strings.HasPrefix(got, want) {
		t.Errorf("as %q: got %q, want %q", login, got, want)
	}
}

func TestGatewayOfAList(t *testing.T) {
	args := listFlags(t, startVendor(t, func() {}))
	taken, err := net.Listen("tcp", defaultGatewayAddress)
	if err != nil {
		testenv.Unavailable(t, fmt.Errorf("stop the program that has the default port of the gateway: %w", err))
	}
	if code, out := invoke(t, args...); code != cli.ExitFailure || !strings.Contains(out, "--gateway-listen") {
		t.Errorf("with the default port in use: exit code %d: %s", code, out)
	}
	taken.Close()
	wantDownload(t, startCommand(t, args...).address("serving the gateway"), "", "begin end")
}

func TestGatewayTLSAndPorts(t *testing.T) {
	t.Setenv(cli.TokenVariable, "one")
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	certify(t, cert, key)
	args := append(listFlags(t, startVendor(t, func() {})), "--gateway-listen", "127.0.0.1:0", "--tls-cert-file", cert, "--tls-key-file", key,
		"--gateway-port", "0=session=java", "--gateway-port", "0=region=none")
	server := startCommand(t, args...)
	wantDownload(t, server.address("session=java"), "", "begin end")
	wantDownload(t, server.address("region=none"), "", "503")
	c, err := tls.Dial("tcp", server.address("serving the gateway"), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	if got := downloadOver(c, "x:one", "shop.test:443"); got != "begin end" {
		t.Errorf("over TLS: %q", got)
	}
	server.stop()
	for proxy, n := range startWithFlags(t, args[1:]...).service.Fleet().Leases().Counts() {
		if n > 0 {
			t.Errorf("%s has %d leases after a restart", proxy, n)
		}
	}
}

func TestGatewayCommandFollowsTokens(t *testing.T) {
	testenv.Long(t)
	tokens := filepath.Join(t.TempDir(), "tokens")
	replaceFile(t, tokens, "one\ntwo\n")
	server := startCommand(t, append(listFlags(t, startVendor(t, func() {})), "--token-file", tokens, "--gateway-listen", "off")...)
	args := []string{"gateway", "--listen", "127.0.0.1:0", "--server", "http://" + server.address("serving")}
	if code, out := invoke(t, args...); code != cli.ExitFailure || !strings.Contains(out, "--token-file") {
		t.Errorf("without a token: exit code %d: %s", code, out)
	}
	gateway := startCommand(t, append(args, "--token-file", tokens)...).address("serving the gateway")
	wantDownload(t, gateway, "x:two", "begin end")
	wantDownload(t, gateway, "x:three", "407")
	replaceFile(t, tokens, "three\n")
	poll.Until(t, "the new token", func() bool { return download(gateway, "x:three", "shop.test:443") == "begin end" })
	wantDownload(t, gateway, "x:two", "407")
}

func TestGatewayFlags(t *testing.T) {
	run := append(listFlags(t, startVendor(t, func() {})), "--gateway-listen=off")
	for _, flag := range []string{"--gateway-listen=:0", "--gateway-listen=8888", "--gateway-port=8801", "--gateway-port=region=eu",
		"--gateway-port=0=wait=1h", "--gateway-allow-destination=shop", "--gateway-max-connections=-1"} {
		name, _, _ := strings.Cut(flag, "=")
		if code, out := invoke(t, append(run, flag)...); code != cli.ExitUsage || !strings.Contains(out, name) {
			t.Errorf("%s: exit code %d: %s", flag, code, out)
		}
	}
}

func TestGatewayCommandRetriesReleasesAtExit(t *testing.T) {
	server := startCommand(t, append(listFlags(t, startVendor(t, func() {})), "--gateway-listen", "off")...)
	api := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.address("serving")})
	var releases atomic.Int32
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && releases.Add(1) == 1 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		api.ServeHTTP(w, r)
	}))
	defer front.Close()
	gateway := startCommand(t, "gateway", "--listen", "127.0.0.1:0", "--server", front.URL)
	address := gateway.address("serving the gateway")
	poll.Until(t, "a page", func() bool { return download(address, "session=s:", "shop.test:443") == "begin end" })
	if gateway.stop(); releases.Load() != 2 {
		t.Errorf("the release was sent %d times before the exit, want 2", releases.Load())
	}
}
