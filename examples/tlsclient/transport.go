package main

import (
	"context"
	"crypto/x509"
	"net"
	"net/http"
	"time"

	fhttp "github.com/bogdanfinn/fhttp"
	tlsclient "github.com/bogdanfinn/tls-client"
	"github.com/bogdanfinn/tls-client/profiles"
	"golang.org/x/net/proxy"

	"github.com/proxyfleet/fleet/lease"
)

// browser makes transports with one fingerprint.
type browser struct {
	profile   profiles.ClientProfile
	userAgent string         // sites compare it with the handshake
	roots     *x509.CertPool // nil for those of the system
}

// chrome returns a browser whose handshake and User-Agent are those of one version. Change both together.
func chrome(roots *x509.CertPool) browser {
	const userAgent = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/133.0.0.0 Safari/537.36"
	return browser{profiles.Chrome_133, userAgent, roots}
}

// newTransport is a leasehttp.Config.TLSTransport.
func (b browser) newTransport(_ lease.Endpoint, dial func(context.Context, string, string) (net.Conn, error)) (http.RoundTripper, error) {
	client, err := tlsclient.NewHttpClient(tlsclient.NewNoopLogger(),
		tlsclient.WithClientProfile(b.profile),
		tlsclient.WithTransportOptions(&tlsclient.TransportOptions{RootCAs: b.roots}),
		tlsclient.WithProxyDialerFactory(func(string, time.Duration, *net.TCPAddr, fhttp.Header, tlsclient.Logger) (proxy.ContextDialer, error) {
			return dialer(dial), nil
		}),
		tlsclient.WithDisableHttp3(),       // it would bypass the proxy
		tlsclient.WithNotFollowRedirects(), // the http.Client follows them
		tlsclient.WithTimeoutSeconds(0),    // leasehttp has the timeouts
	)
	if err != nil {
		return nil, err
	}
	return transport{client, b.userAgent}, nil
}

type dialer func(ctx context.Context, network, address string) (net.Conn, error)

func (d dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return d(ctx, network, address)
}

// transport converts between net/http and the fork of it that tls-client uses.
type transport struct {
	tlsclient.HttpClient
	userAgent string
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	req := &fhttp.Request{
		Method: r.Method, URL: r.URL, Host: r.Host, Header: fhttp.Header(r.Header.Clone()), ContentLength: r.ContentLength,
	}
	if req.Header.Get("User-Agent") == "" {
		req.Header.Set("User-Agent", t.userAgent)
	}
	if r.Body != http.NoBody {
		req.Body = r.Body
		req.GetBody = r.GetBody
	}
	resp, err := t.Do(req.WithContext(r.Context()))
	if err != nil {
		return nil, err
	}
	if resp.Uncompressed { // or block-page matchers would decompress the body again
		resp.Header.Del("Content-Encoding")
		resp.Header.Del("Content-Length")
	}
	return &http.Response{
		Status: resp.Status, StatusCode: resp.StatusCode, Proto: resp.Proto, ProtoMajor: resp.ProtoMajor, ProtoMinor: resp.ProtoMinor,
		Header: http.Header(resp.Header), Body: resp.Body, ContentLength: resp.ContentLength, Close: resp.Close,
		Uncompressed: resp.Uncompressed, Request: r,
	}, nil
}
