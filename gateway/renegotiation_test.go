package gateway_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/proxyfleet/fleet/internal/network/authority"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// At /reneg, the server of OpenSSL sends its page during a renegotiation, which package tls refuses.
func TestSiteThatRenegotiatesIsRelayed(t *testing.T) {
	openssl, f := testenv.Installed(t, "openssl", "openssl"), inspect(t)
	own, file := f.siteTLS.Certificates[0], filepath.Join(t.TempDir(), "site.pem")
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(own.PrivateKey))})
	testenv.Check(t, os.WriteFile(file, append(key, authority.PEM(own.Certificate...)...), 0o600))
	address := fmt.Sprint("127.0.0.1:", testenv.ReservePort(t))
	site := exec.CommandContext(t.Context(), openssl, "s_server", "-accept", address, "-www", "-tls1_2", "-cert", file)
	testenv.Check(t, site.Start())
	t.Cleanup(func() { site.Wait() })
	poll.Listening(t, address)
	f.proxy("a", func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		io.WriteString(c, mocknet.Confirmation)
		mocknet.Splice(c, must(net.Dial("tcp", address)))
	})
	f.equal("answer", f.secure().send(head("", "GET "+shop+"reneg")), "502 a")
	f.contains(f.log.String(), "after the handshake")
	f.equal("relayed", f.relays("shop.test:443"), true)
	f.equal("reports", &f.store.Faults, "")
}

func TestOnlyRefusedRecordsAfterTheHandshakeLeadToATunnel(t *testing.T) {
	const changeCipherSpec, data = 20, 23
	for kind, relayed := range map[byte]bool{changeCipherSpec: true, data: false} { // the data fails its authentication
		for major, protocol := range map[int]string{1: "http/1.1", 2: "h2"} {
			f := inspect(t)
			f.siteTLS.NextProtos = []string{protocol}
			f.rawSite(func(c *tls.Conn) {
				for request := make([]byte, 4096); ; {
					if n, err := c.Read(request); err != nil || protocol != "h2" || n > 9 && request[3] == 1 { // a frame of headers
						break
					}
				}
				c.NetConn().Write(append([]byte{kind, 3, 3, 0, 32}, make([]byte, 32)...))
			})
			f.equal("status", must(f.client(major, "").Get(shop)).StatusCode, 502)
			f.equal(fmt.Sprintf("relayed after a record of type %d in %s", kind, protocol), f.relays("shop.test:443"), relayed)
		}
	}
}
