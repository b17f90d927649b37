package route

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/internal/request/blockpage"
)

// A proxy that reads a request may answer it with an error that quotes its login, and need not mark that as its own. The functions
// of this file keep the login from clients and logs.

// withheld replaces a body that quotes the login.
const withheld = "proxyfleet withholds this answer, because it quotes the login of the proxy\n"

// knowsLogin reports whether the answer may come from a party that has a login of the proxy.
func (x *exchange) knowsLogin() bool {
	p := &x.attempt.lease.Proxy
	return x.relayed() && (!p.User.IsZero() || !p.Password.IsZero())
}

func (x *exchange) login() dial.Proxy {
	p := &x.attempt.lease.Proxy
	return dial.Proxy{User: p.User, Password: p.Password}
}

// quotes leaves out what the client has sent itself: a session may be named after its site, or after an account there.
func (x *exchange) quotes(words bool) dial.Quotes {
	return x.login().Quotes(words, x.route.request.Session+" "+x.request.URL.String())
}

// mayQuote reports whether the response is searched for the login.
func (x *exchange) mayQuote() bool {
	return x.resp.StatusCode >= http.StatusMultipleChoices && x.knowsLogin()
}

// withoutQuote replaces an error of net/http that quotes a malformed answer.
func (x *exchange) withoutQuote(err error) error {
	if x.knowsLogin() && (strings.Contains(err.Error(), `"`) || mentions(err, "malformed") || x.quotes(true).In(err.Error())) {
		return dial.ErrNotHTTP
	}
	return err
}

// proxyStatus returns that header of a proxy's own error, unless it quotes the login.
func (x *exchange) proxyStatus(h http.Header) []string {
	values, user := h.Values("Proxy-Status"), x.attempt.lease.Proxy.User
	if text := strings.Join(values, ", "); x.quotes(true).In(text) || (dial.Proxy{Password: user}).Quotes(true, "").In(text) {
		return nil
	}
	return values
}

// censor removes the parts of the response that quote the login. Its status stays, because the match may be by chance.
func (x *exchange) censor() {
	resp := x.resp
	q := x.quotes(resp.StatusCode >= http.StatusBadRequest) // a redirect is of no use without its header
	done := x.route.rt.decoding.Take(resp.Header)
	quoted := q.In(string(blockpage.Decode(resp.Header, x.head)))
	done()
	for _, h := range [...]http.Header{resp.Header, resp.Trailer} {
		maps.DeleteFunc(h, func(name string, values []string) bool { return q.In(name) || slices.ContainsFunc(values, q.In) })
	}
	if q.In(resp.Status) {
		resp.Status = strconv.Itoa(resp.StatusCode) + " " + http.StatusText(resp.StatusCode)
	}
	if !quoted {
		return
	}
	if resp.Body != nil {
		_ = resp.Body.Close()
	}
	x.head, resp.Body, resp.ContentLength, resp.TransferEncoding, resp.Trailer = []byte(withheld), nil, int64(len(withheld)), nil, nil
	resp.Header.Del("Content-Encoding")
	resp.Header.Set("Content-Type", "text/plain")
	resp.Header.Set("Content-Length", strconv.Itoa(len(withheld)))
}
