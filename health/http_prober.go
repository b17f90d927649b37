package health

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// HTTPProber probes a proxy with one GET request for the target's URL. The zero value is ready for use.
//
// Through an http or https proxy, an http URL is requested from the proxy in absolute form, and an https URL through a CONNECT
// tunnel. Through a SOCKS5 proxy both go through a tunnel. Names of probed hosts are resolved by the proxy. An HTTP proxy gets
// Basic credentials without a challenge, and a SOCKS5 proxy gets user name and password.
//
// The status of the response decides; the body is not read. For an http URL through an HTTP proxy, the response may come from the
// proxy itself. That is certain only for 407, and for a 401 that names tinyproxy, which refuses wrong credentials that way; both
// are PartyProxyAuth. A 403, 502, 503 or 504 may also come from the target or its gateway, whatever the headers say, and is
// PartyStatus. An https URL has no such ambiguity. Requests ask caches for a fresh response.
//
// HTTPProber does not use an [net/http.Transport], so that it can name the phase that failed. That is also cheaper than a new
// transport per probe.
type HTTPProber struct{}

var _ Prober = HTTPProber{}

// userAgent is what the proxy and the target see.
const userAgent = "proxyfleet"

// Probe implements [Prober]. It honours both the context's deadline and the target's Timeout.
func (HTTPProber) Probe(ctx context.Context, t Target) Result {
	start := time.Now()
	a := &attempt{target: t, protocol: alpnHTTP1}
	failed := a.run(ctx, start.Add(t.Timeout))
	end := time.Now()
	if a.http1Declined && speaksHTTP2(ctx, t, start.Add(t.Timeout)) {
		failed = &failure{PartyTarget, errHTTP2.Error()}
	}
	r := Result{OK: failed == nil, Latency: end.Sub(start), At: end, StatusCode: a.status}
	switch {
	case failed == nil:
	case errors.Is(ctx.Err(), context.Canceled):
		r.Party, r.Message = PartyCanceled, "the probe was given up"
	default:
		r.Party, r.Message = failed.party, failed.message
	}
	return r
}

// The protocols that a TLS handshake can negotiate.
const (
	alpnHTTP1 = "http/1.1"
	alpnHTTP2 = "h2"
)

// speaksHTTP2 reports whether the URL's server agrees to HTTP/2 on a new connection. Many servers without HTTP/1.1 just close
// the connection, so only a second handshake shows the cause.
func speaksHTTP2(ctx context.Context, t Target, deadline time.Time) bool {
	a := &attempt{target: t, protocol: alpnHTTP2}
	return a.run(ctx, deadline) == nil && a.negotiated == alpnHTTP2
}

// attempt is one connection of a probe.
type attempt struct {
	target   Target
	url      *url.URL // the target's
	port     int      // of url
	conn     net.Conn // to the proxy, and later through it
	tlsParty Party    // who is blamed for an alert on conn: the innermost TLS on it, if any
	status   int      // of the answer that decided

	protocol      string // offered to the URL's server; with HTTP/2 the attempt ends after the handshake
	negotiated    string // in the last handshake
	http1Declined bool   // the attempt failed at a TLS server that did not agree to HTTP/1.1
}

func (a *attempt) run(ctx context.Context, deadline time.Time) *failure {
	if err := a.target.Validate(); err != nil {
		return &failure{PartyConfig, strings.ReplaceAll(err.Error(), "\n", "; ")}
	}
	a.url, a.port, _ = parseURL(a.target.urls()[0]) // valid, as Validate has just found
	if f := a.dial(ctx, deadline); f != nil {
		return f
	}
	// The connection itself is closed, and not the TLS on it, which would first send close_notify and could block.
	raw := a.conn
	defer raw.Close()
	// The connection's deadline covers everything after dialling. If the context ends first, the deadline is moved into the past.
	if err := raw.SetDeadline(deadline); err != nil {
		return broken(PartyDial, "connecting to the proxy", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	return a.converse(ctx)
}

// converse does everything after dialling.
func (a *attempt) converse(ctx context.Context) *failure {
	if a.target.Scheme == schemeHTTPS {
		if f := a.handshake(ctx, tlsConfig(a.target.ProxyTLS, a.target.Host, alpnHTTP1), PartyProxyTLS, "in the TLS handshake with the proxy"); f != nil {
			return f
		}
	}
	secure := a.url.Scheme == schemeHTTPS
	switch {
	case a.target.Scheme == schemeSOCKS5, a.target.Scheme == schemeSOCKS5H:
		if f := a.connectSOCKS(); f != nil {
			return f
		}
	case secure:
		if f := a.connectHTTP(); f != nil {
			return f
		}
	default:
		return a.requestFromProxy()
	}
	if secure {
		return a.requestOverTLS(ctx)
	}
	return a.requestFromTarget()
}

// requestOverTLS requests an https URL through the tunnel.
func (a *attempt) requestOverTLS(ctx context.Context) *failure {
	cfg := tlsConfig(a.target.TLS, a.url.Hostname(), a.protocol)
	if f := a.handshake(ctx, cfg, PartyTLS, "in the TLS handshake with the target"); f != nil || a.protocol == alpnHTTP2 {
		return f
	}
	f := a.requestFromTarget()
	a.http1Declined = f != nil && f.party == PartyTarget && a.negotiated == ""
	return f
}

func (a *attempt) dial(ctx context.Context, deadline time.Time) *failure {
	dialer := net.Dialer{Deadline: deadline, KeepAlive: -1}
	address := net.JoinHostPort(a.target.Host, strconv.Itoa(a.target.Port))
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return broken(PartyDial, "connecting to the proxy", err)
	}
	a.conn = conn
	return nil
}

// handshake puts TLS on the connection.
func (a *attempt) handshake(ctx context.Context, cfg *tls.Config, party Party, doing string) *failure {
	conn := tls.Client(a.conn, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		a.http1Declined = party == PartyTLS && isProtocolAlert(err)
		return broken(party, doing, err)
	}
	a.conn, a.tlsParty, a.negotiated = conn, party, conn.ConnectionState().NegotiatedProtocol
	return nil
}

// tlsConfig is cfg for one handshake with host, for one protocol and without resuming sessions: each probe verifies anew.
func tlsConfig(cfg *tls.Config, host, protocol string) *tls.Config {
	if cfg = cfg.Clone(); cfg == nil {
		cfg = &tls.Config{}
	}
	if cfg.ServerName == "" {
		cfg.ServerName = host
	}
	cfg.NextProtos = []string{protocol}
	cfg.ClientSessionCache = nil
	return cfg
}

// connectHTTP asks an HTTP proxy for a tunnel.
func (a *attempt) connectHTTP() *failure {
	const doing = "waiting for the proxy's answer to CONNECT"
	got, err := a.exchange(http.MethodConnect, a.destination(), a.destination(), a.authorization())
	if err != nil {
		return a.unanswered(doing, err)
	}
	switch {
	case got.status == http.StatusProxyAuthRequired, got.status == http.StatusUnauthorized:
		a.status = got.status
		return a.unauthorized(fmt.Sprintf("with %d", got.status))
	case got.status/100 != 2:
		a.status = got.status
		return a.noTunnel(isGatewayError(got.status), fmt.Sprintf("CONNECT with %d", got.status))
	case got.surplus:
		return &failure{PartyProxyProtocol, "the proxy sent more than its answer to CONNECT"}
	}
	return nil
}

// requestFromProxy asks an HTTP proxy for an http URL.
func (a *attempt) requestFromProxy() *failure {
	const doing = "waiting for the answer through the proxy"
	absolute := a.url.Scheme + "://" + a.url.Host + a.url.RequestURI()
	got, err := a.exchange(http.MethodGet, absolute, a.url.Host, a.authorization()+getHeaders)
	if err != nil {
		return a.unanswered(doing, err)
	}
	a.status = got.status
	if got.status == http.StatusProxyAuthRequired || got.status == http.StatusUnauthorized && got.tinyproxy {
		return a.unauthorized(fmt.Sprintf("with %d", got.status))
	}
	f := a.checkStatus()
	switch {
	case f == nil:
	case isGatewayError(got.status):
		f.message = fmt.Sprintf("the proxy cannot reach the probe URL at %s, or that server fails: %s", a.destination(), f.message)
	case got.status == http.StatusForbidden:
		f.message = fmt.Sprintf("the proxy forbids the probe URL at %s, or that server does: %s", a.destination(), f.message)
	}
	return f
}

// requestFromTarget asks the target through a tunnel.
func (a *attempt) requestFromTarget() *failure {
	const doing = "waiting for the target's answer"
	got, err := a.exchange(http.MethodGet, a.url.RequestURI(), a.url.Host, getHeaders)
	if err != nil {
		return a.broken(PartyTarget, doing, err)
	}
	a.status = got.status
	return a.checkStatus()
}

// getHeaders ask for a fresh answer: one from a cache would hide that the proxy reaches nothing any more.
const getHeaders = "Accept: */*\r\nCache-Control: no-cache\r\nConnection: close\r\n"

// exchange sends a request and reads the head of its answer. The headers end in a line break each.
func (a *attempt) exchange(method, target, host, headers string) (answer, error) {
	request := method + " " + target + " HTTP/1.1\r\nHost: " + host + "\r\nUser-Agent: " + userAgent + "\r\n" + headers + "\r\n"
	if _, err := io.WriteString(a.conn, request); err != nil {
		return answer{}, err
	}
	return readAnswer(a.conn, method)
}

// checkStatus compares the status with what is expected.
func (a *attempt) checkStatus() *failure {
	if slices.Contains(a.target.ExpectedStatus, a.status) {
		return nil
	}
	message := fmt.Sprintf("the answer has status %d, expected is %s", a.status, joinOr(a.target.ExpectedStatus))
	if a.status == http.StatusHTTPVersionNotSupported {
		message += ": the probe URL does not accept HTTP/1.1"
	}
	return &failure{PartyStatus, message}
}

func joinOr(numbers []int) string {
	var words []string
	for _, n := range numbers {
		words = append(words, strconv.Itoa(n))
	}
	return strings.Join(words, " or ")
}

// login returns the credentials in clear, and whether there are any. Nothing else in the package reveals them.
func (a *attempt) login() (user, password string, given bool) {
	user, password = a.target.User.Reveal(), a.target.Password.Reveal()
	return user, password, user != "" || password != ""
}

// authorization is the header with the credentials for an HTTP proxy, or empty.
func (a *attempt) authorization() string {
	user, password, given := a.login()
	if !given {
		return ""
	}
	return "Proxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)) + "\r\n"
}

// unauthorized is the failure of a proxy that refused the credentials, or requires some.
func (a *attempt) unauthorized(how string) *failure {
	if _, _, given := a.login(); given {
		return &failure{PartyProxyAuth, "the proxy refused the credentials " + how}
	}
	return &failure{PartyProxyAuth, "the proxy wants credentials, and there are none: it refused " + how}
}

// broken is a failure of conn. An alert is blamed on the TLS that carried it, because a peer checks a client's certificate only
// after the client has ended its handshake.
func (a *attempt) broken(party Party, doing string, err error) *failure {
	if a.tlsParty != "" && isAlert(err) {
		party = a.tlsParty
	}
	return broken(party, doing, err)
}

// destination returns the host and port of the URL.
func (a *attempt) destination() string {
	return net.JoinHostPort(a.url.Hostname(), strconv.Itoa(a.port))
}

// noTunnel is the failure of a proxy that answered the request for a tunnel with an error.
func (a *attempt) noTunnel(unreachable bool, answer string) *failure {
	verb := "refuses to connect to"
	if unreachable {
		verb = "cannot reach"
	}
	return &failure{PartyProxyRefusal, fmt.Sprintf("the proxy %s the probe URL at %s: it answered %s", verb, a.destination(), answer)}
}

// unanswered is the failure of a request that the proxy answers only after it has connected to the URL's server.
func (a *attempt) unanswered(doing string, err error) *failure {
	f := a.broken(PartyProxyProtocol, doing, err)
	if f.party == PartyTimeout || errors.Is(err, io.EOF) {
		f.message += "; the proxy is faulty, or cannot reach the probe URL at " + a.destination()
	}
	return f
}

// isGatewayError reports whether proxies answer with this status when they cannot reach a server. Tinyproxy uses 500.
func isGatewayError(status int) bool {
	return status == http.StatusInternalServerError || status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout
}
