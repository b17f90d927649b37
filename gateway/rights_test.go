package gateway_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/auth"
	"github.com/proxyfleet/fleet/gateway"
)

func (f *fixture) askAs(login, request string) *conn {
	return f.open().send(request + " HTTP/1.1\r\nHost: x\r\nProxy-Authorization: " + basic(login) + "\r\n\r\n")
}

func withClients(c *gateway.Config) {
	clients := must(auth.Parse("shop gateway g\nshop gateway g2\nnews lease l\nviewer read r\nroot admin a"))
	c.Tokens, c.Clients = nil, func() []auth.Client { return clients }
}

func TestRoles(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a")
		for password, want := range map[string]int{"g": 200, "l": 200, "a": 200, "r": 403, "x": 407, "": 407} {
			f.equal("with "+password, f.askAs("u:"+password, request).resp.StatusCode, want)
		}
	}, withClients)
}

func TestTraceShowsCredentialsOnlyToRolesThatMayLease(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", func(w http.ResponseWriter, r *http.Request) { r.Header.Write(w) })
		for _, method := range []string{"TRACE", "trace"} {
			for password, want := range map[string]bool{"g": false, "l": true} {
				answer := f.askAs("u:"+password, method+" http://shop.test/").body
				f.equal(method+" with "+password, strings.Contains(answer, basic("a:pw")), want)
			}
		}
	}, withClients)
}

func TestSessionsBelongToTheirName(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.working("a", "b")
		f.equal("shop", f.askAs("session=s:g", get), "200 a")
		f.equal("a report by another name", f.askAs("session=s:l", report+"banned"), 409)
		f.equal("its session", f.askAs("session=s:l", get), "200 b")
		f.equal("a report by another token of shop", f.askAs("session=s:g2", report+"banned"), 200)
		f.equal("reports", &f.store.reports, "a banned shop.test")
	}, withClients)
}

func TestAskLogin(t *testing.T) {
	eachKind(t, func(f *fixture, request string) {
		f.working("a", "b")
		f.equal("without a login", f.open().send(request+" HTTP/1.1\r\nHost: x\r\n\r\n"), 407)
		f.equal("with any password", f.askAs("session=s:any", request), "200 a")
		f.equal("with none", f.askAs("session=s:", request), "200 a")
	}, func(c *gateway.Config) { c.Tokens, c.AskLogin = nil, true })
}
