package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/proxyfleet/fleet/internal/forward"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

type routeKey struct{}

func routeOf(r *http.Request) *route {
	found, _ := r.Context().Value(routeKey{}).(*route)
	return found
}

// servePlain serves a request with an absolute URL. It returns an error only if the client has had no answer.
func (g *Gateway) servePlain(w http.ResponseWriter, req *http.Request) error {
	if req.URL.Scheme != "http" {
		return badRequest("this is a forward proxy: send it CONNECT, or requests with an absolute http URL")
	}
	u, err := g.loginHTTP(clientOf(req), req)
	if err != nil {
		return err
	}
	to, err := g.checkAddress(net.JoinHostPort(req.URL.Hostname(), cmp.Or(req.URL.Port(), "80")))
	if err != nil {
		return err
	}
	if to.isControl() {
		return g.serveControl(w, req, u)
	}
	r, err := g.newRoute(u, to)
	if err != nil {
		return err
	}
	g.clients.Add(1) // a refusal or an upgrade closes the client before the route
	defer g.clients.Done()
	defer r.close()
	g.plain.ServeHTTP(w, req.WithContext(context.WithValue(req.Context(), routeKey{}, r)))
	return nil
}

// refusePlain answers a request that has no response.
func (g *Gateway) refusePlain(w http.ResponseWriter, req *http.Request, err error) {
	r := routeOf(req)
	switch failure, ok := errors.AsType[*leasehttp.Error](err); {
	case !ok || failure.By == leasehttp.Client:
		err = badRequest("%v", err)
	case failure.By == leasehttp.Fleet:
		err = failure.Err
	default:
		err = proxyFailure(failure.Proxy, failure.Attempts, fmt.Errorf("%s: %w", failure.Doing, failure.Err))
	}
	r.fail(err)
	g.refuse(hijack(w, req), httpProtocol{}, err)
}

func (g *Gateway) newBaseTransport() *http.Transport {
	return &http.Transport{
		DialContext:            g.connect,
		TLSClientConfig:        &tls.Config{RootCAs: g.cfg.ProxyRoots, MinVersion: tls.VersionTLS12},
		DisableCompression:     true,
		ResponseHeaderTimeout:  g.cfg.Timeout,
		MaxResponseHeaderBytes: 1 << 20,
	}
}

// routeTransport sends a request through package leasehttp, with the leases of its route.
type routeTransport struct{}

func (routeTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	r := routeOf(req)
	store := &routeStore{route: r}
	transport, err := leasehttp.New(leasehttp.Config{
		Store:   store,
		Target:  func(*http.Request) string { return r.target },
		Retries: maxAttempts - 1,
		Wait:    -1, // the route waits
		Buffer:  -1, // a response may be an endless stream
		Timeout: forward.IdleTimeout,
		Base:    r.g.base,
		Logger:  r.g.cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	req = req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{
		GotConn: func(c httptrace.GotConnInfo) { _ = c.Conn.SetDeadline(time.Time{}) }, // the handshakes are over
	}))
	if err := makeRepeatable(req); err != nil {
		return nil, err
	}
	resp, err := transport.RoundTrip(req)
	store.conclude(resp)
	if err != nil {
		return nil, err
	}
	resp.Header.Set("Proxy-Status", "proxyfleet"+nextHop(r.last().proxy))
	resp.Header.Set("Proxyfleet-Lease", r.last().lease.ID)
	return resp, nil
}
