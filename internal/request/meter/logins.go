package meter

import (
	"crypto/sha256"
	"net/http"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/recent"
)

const (
	// loginMemory is how long the address of a cookie is remembered, and maxCookies how many of one message are.
	loginMemory, maxCookies = 10 * time.Minute, 16
	// AnyExit stands for the address of a rotating proxy without a session, which differs with each request.
	AnyExit = "(any)"
)

// Logins remembers at which address sites have seen cookies and keys. The zero value is ready, and safe for concurrent use.
type Logins struct {
	homes recent.Map[[sha256.Size]byte, home] // by the digest of a cookie or an Authorization
}

// Answer is a response that accepts or denies the credentials of its request.
type Answer struct {
	Target, Proxy     string
	Request, Response http.Header
	// Denied reports whether its status is 401 or 403, and Last whether the client gets it.
	Denied, Last bool
}

// Moved reports whether the site has last seen a credential of the request at another address, and notes the present one.
func (l *Logins) Moved(a Answer) (moved bool) {
	for _, credential := range credentialsOf(a.Request) {
		moved = l.note(a, credential) || moved
	}
	for _, line := range firstCookies(a.Response["Set-Cookie"]) {
		cookie, _, _ := strings.Cut(line, ";")
		l.note(a, cookie)
	}
	return moved
}

func (l *Logins) note(a Answer, credential string) (moved bool) {
	l.homes.Update(sha256.Sum256([]byte(a.Target+"\n"+strings.TrimSpace(credential))), loginMemory, func(h home) home {
		moved = h.isLeftFor(a.Proxy) && (!a.Denied || !h.refused)
		return h.after(a.Proxy, a.Denied, a.Last)
	})
	return moved
}

// home is the proxy through which a site has last accepted a credential.
type home struct {
	proxy   string
	refused bool // through another one since, in an attempt that was repeated
}

func (h home) isLeftFor(proxy string) bool {
	return h.proxy != "" && (h.proxy != proxy || proxy == AnyExit)
}

// after returns the home after an answer through a proxy.
func (h home) after(proxy string, denied, last bool) home {
	switch {
	case !denied:
		return home{proxy: proxy}
	case last:
		return home{} // further refusals of a revoked cookie show nothing new
	}
	return home{proxy: h.proxy, refused: true}
}

func credentialsOf(h http.Header) (all []string) {
	for _, line := range h["Cookie"] {
		all = append(all, strings.SplitN(line, ";", maxCookies)...)
	}
	return append(firstCookies(all), firstCookies(h["Authorization"])...)
}

func firstCookies(all []string) []string { return all[:min(len(all), maxCookies)] }
