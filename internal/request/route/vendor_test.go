package route_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/request/route"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestSitesInsideTunnelsCannotSuspendAProxy(t *testing.T) {
	certificate, trust := mocknet.Certificate(), mocknet.Trust()
	trust.InsecureSkipVerify = true
	eachFront(t, func(f *rig) {
		forged := marked(http.StatusBadGateway, "X-Brd-Err-Code", "client_10100")
		f.proxy("a", f.network.Front(forged, func() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{certificate}} }), rotating)
		for i := range 12 {
			host := fmt.Sprint("host", i, ".test")
			req, err := http.NewRequestWithContext(f.Context(), http.MethodGet, "https://"+host+"/", nil)
			testenv.Check(f, err)
			f.equal("answer", f.do(route.Request{Target: host}, req), "proxy a")
		}
		f.equal("faults", &f.store.Faults, "a failed host0.test")
	}, func(c *route.Config) {
		c.Base.TLSClientConfig, c.Base.TLSHandshakeTimeout, c.Base.MaxResponseHeaderBytes = trust, time.Minute, 1<<20
		c.Base.ResponseHeaderTimeout = time.Minute
	})
}
