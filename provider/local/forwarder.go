package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"strings"
	"time"
)

// forwarder answers the requests that come to a listener.
type forwarder struct {
	gate      *gate
	dial      func(ctx context.Context, network, address string) (net.Conn, error)
	transport *http.Transport
	relay     *httputil.ReverseProxy // of requests with absolute URLs
}

// newForwarder returns a forwarder that ignores proxy environment variables, never recodes bodies, and verifies TLS for absolute https
// URLs.
func newForwarder(g *gate, dial func(ctx context.Context, network, address string) (net.Conn, error), log *slog.Logger) *forwarder {
	transport := &http.Transport{
		DialContext:            dial,
		DisableCompression:     true,
		MaxIdleConnsPerHost:    2,
		MaxIdleConns:           64,
		IdleConnTimeout:        keepAlive,
		TLSHandshakeTimeout:    dialTimeout,
		ResponseHeaderTimeout:  responseTimeout,
		ExpectContinueTimeout:  time.Second,
		MaxResponseHeaderBytes: 1 << 20,
	}
	return &forwarder{gate: g, dial: dial, transport: transport, relay: &httputil.ReverseProxy{
		Transport:      transport,
		Rewrite:        rewriteRequest,
		ModifyResponse: rewriteResponse,
		FlushInterval:  -1, // streams pause
		ErrorHandler:   func(w http.ResponseWriter, _ *http.Request, err error) { refuse(w, err) },
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}}
}

func (f *forwarder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	limitBody(w, r)
	switch {
	case !f.gate.admits(r.Context(), r.Header.Get("Proxy-Authorization")):
		w.Header().Set("Proxy-Authenticate", `Basic realm="proxy"`)
		http.Error(w, "this proxy wants the credentials of its lease", http.StatusProxyAuthRequired)
	case r.Method == http.MethodConnect:
		f.tunnel(w, r)
	case !r.URL.IsAbs():
		http.Error(w, "this is a forward proxy: send it requests with an absolute URL, or CONNECT", http.StatusBadRequest)
	default:
		f.relay.ServeHTTP(unchanged{w}, r)
	}
}

// tunnel connects a client with the destination of its CONNECT request.
func (f *forwarder) tunnel(w http.ResponseWriter, r *http.Request) {
	if _, port, err := net.SplitHostPort(r.Host); err != nil || port == "" {
		http.Error(w, "CONNECT needs a host and a port, such as example.com:443", http.StatusBadRequest)
		return
	}
	destination, err := f.dial(r.Context(), "tcp", r.Host)
	if err != nil {
		refuse(w, err)
		return
	}
	defer destination.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		refuse(w, err)
		return
	}
	defer client.Close()
	if _, err := io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return
	}
	// A client may send the first bytes of the tunnel together with its request.
	if _, err := io.CopyN(destination, buffered, int64(buffered.Reader.Buffered())); err != nil {
		return
	}
	relay(unwrapped(client), unwrapped(destination))
}

// limitBody applies the idle limit to a request body. The server offers only a limit for the whole body, and keeps reading after an
// early response.
func limitBody(w http.ResponseWriter, r *http.Request) {
	if r.Body == http.NoBody {
		return
	}
	b := timedBody{r.Body, http.NewResponseController(w)}
	b.extend()
	r.Body = b
}

type timedBody struct {
	io.ReadCloser
	conn *http.ResponseController
}

func (b timedBody) extend() { _ = b.conn.SetReadDeadline(time.Now().Add(tunnelIdle)) }

func (b timedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == nil { // at the end the server has taken the limit off: it only waits for the client to go
		b.extend()
	}
	return n, err
}

// rewriteRequest prepares a request for its destination. ReverseProxy has removed the hop-by-hop headers, but also the forwarding
// headers and unparsable query parameters, which a forward proxy must pass on.
func rewriteRequest(r *httputil.ProxyRequest) {
	kept := http.Header{}
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		if values, ok := r.In.Header[name]; ok {
			kept[name] = values
		}
	}
	for _, field := range r.In.Header["Connection"] {
		for name := range strings.SplitSeq(field, ",") {
			kept.Del(strings.TrimSpace(name))
		}
	}
	maps.Copy(r.Out.Header, kept)
	r.Out.URL.RawQuery = r.In.URL.RawQuery
	r.Out.Header.Del("Te")
	if strings.EqualFold(r.Out.Header.Get("Upgrade"), "h2c") { // it needs headers that are for the next peer alone
		r.Out.Header.Del("Upgrade")
		r.Out.Header.Del("Connection")
	}
}

// rewriteResponse prepares a response for the client.
func rewriteResponse(r *http.Response) error {
	r.Header.Del("Proxy-Authentication-Info")
	return nil
}

// unchanged writes the header of a response as it is. The server would add a Content-Type that it guesses, and the time of this host.
type unchanged struct{ http.ResponseWriter }

func (w unchanged) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w unchanged) WriteHeader(status int) {
	for _, name := range []string{"Content-Type", "Date"} {
		if _, ok := w.Header()[name]; !ok && status >= http.StatusOK {
			w.Header()[name] = nil
		}
	}
	w.ResponseWriter.WriteHeader(status)
}

// refuse answers a request that could not be relayed.
func refuse(w http.ResponseWriter, err error) {
	status, text := http.StatusBadGateway, "the destination cannot be reached"
	var timeout net.Error
	if refused, ok := errors.AsType[*refusal](err); ok {
		status, text = http.StatusForbidden, refused.Error()
		w.Header().Set("Proxy-Status", "proxyfleet; error=destination_ip_prohibited")
	} else if unknown, ok := errors.AsType[*net.DNSError](err); ok { // its text names the resolver, which clients need not know
		text = "the name of the destination could not be resolved"
		if unknown.Timeout() {
			status = http.StatusGatewayTimeout
		}
	} else if errors.As(err, &timeout) && timeout.Timeout() {
		status, text = http.StatusGatewayTimeout, "the destination did not answer in time"
	} else {
		text = fmt.Sprintf("%s: %v", text, err)
	}
	http.Error(w, text, status)
}

// dialer connects to destinations.
type dialer struct {
	guard  guard
	source netip.Addr
	conns  *conns
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	nd := net.Dialer{Timeout: dialTimeout, ControlContext: d.guard.control}
	if d.source.IsValid() {
		nd.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(d.source, 0))
		network = map[bool]string{true: "tcp4", false: "tcp6"}[d.source.Is4()]
	}
	raw, err := nd.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if c := d.conns.add(raw, false); c != nil {
		return c, nil
	}
	return nil, net.ErrClosed
}
