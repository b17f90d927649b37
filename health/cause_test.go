package health_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/mocknet"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestUnreachableURLIsNamed(t *testing.T) {
	proxies := map[string]string{"http": forwardProxy(t, false, "", ""), "socks5h": socksProxy{}.start(t)}
	address := "127.0.0.1:" + strconv.Itoa(testenv.ReservePort(t))
	for scheme, proxy := range proxies {
		for _, url := range []string{"http://" + address, "https://" + address} {
			r := health.HTTPProber{}.Probe(t.Context(), through(t, scheme, proxy, url))
			if !strings.Contains(r.Message, "cannot reach") || !strings.Contains(r.Message, address) {
				t.Errorf("%s through %s: %+v", url, scheme, r)
			}
		}
	}
}

func TestHTTP2OnlyURLIsNamed(t *testing.T) {
	certificates := []tls.Certificate{mocknet.Certificate()}
	closing := func(cfg *tls.Config) string {
		return "https://" + serve(t, func(_ context.Context, c net.Conn) { _, _ = tls.Server(c, cfg).Read(make([]byte, 4096)) })
	}
	offering := func(protocols ...string) *tls.Config {
		return &tls.Config{Certificates: certificates, NextProtos: protocols}
	}
	// Package tls lets HTTP/1.1 into a server of HTTP/2. Other libraries send an alert.
	strict := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.SupportedProtos[0] == "h2" {
			return offering("h2"), nil
		}
		return offering("other"), nil
	}}
	settings := serve(t, func(_ context.Context, c net.Conn) {
		_, _ = io.WriteString(c, "\x00\x00\x00\x04\x00\x00\x00\x00\x00")
		_, _ = io.Copy(io.Discard, c)
	})
	proxy := socksProxy{}.start(t)
	for name, c := range map[string]struct {
		url   string
		http2 bool
	}{
		"closes":                 {closing(offering("h2")), true},
		"sends an alert":         {closing(strict), true},
		"sends its settings":     {"http://" + settings, true},
		"has both and closes":    {closing(offering("h2", "http/1.1")), false},
		"has no ALPN and closes": {closing(offering()), false},
		"has neither":            {closing(offering("other")), false},
	} {
		r := health.HTTPProber{}.Probe(t.Context(), through(t, "socks5h", proxy, c.url))
		if r.OK || strings.Contains(r.Message, "HTTP/2") != c.http2 || c.http2 && r.Party != health.PartyTarget {
			t.Errorf("a server that %s: %+v", name, r)
		}
	}
}
