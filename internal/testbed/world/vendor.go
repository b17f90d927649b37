package world

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"regexp"
	"strings"
	"sync"
)

// LoginFormats returns the logins that seven vendors accept, by the vendor's name, as patterns for "user:password". The account is
// acme7, the zone res1, the package 4711 and the password VendorPassword.
func LoginFormats() map[string]string {
	const (
		lower, upper = `(?P<country>[a-z]{2})`, `(?P<country>[A-Z]{2})`
		id, password = `(?P<id>[A-Za-z0-9]+)`, ":" + VendorPassword
	)
	return map[string]string{
		"Bright Data": `brd-customer-acme7-zone-res1(-country-` + lower + `)?(-session-` + id + `)?` + password,
		"Oxylabs":     `customer-acme7(-cc-` + upper + `)?(-sessid-` + id + `(-sesstime-\d+)?)?` + password,
		"Decodo":      `user-acme7(-country-` + lower + `)?(-session-` + id + `(-sessionduration-\d+)?)?` + password,
		"SOAX":        `package-4711(-country-` + lower + `)?(-sessionid-` + id + `(-sessionlength-\d+)?)?` + password,
		"IPRoyal":     `acme7` + password + `(_country-` + lower + `)?(_session-(?P<id>[A-Za-z0-9]{8})(_lifetime-\d+[smhd])?)?`,
		"NetNut":      `acme7-res-(any|` + lower + `)(-sid-(?P<id>[1-9]\d{4,8}))?` + password,
		"Webshare":    `acme7(-` + lower + `)?-(rotate|(?P<id>\d+))` + password,
	}
}

// VendorPassword is the password of the account at each vendor.
const VendorPassword = "s3same77"

// Answer is what a vendor does in place of serving a request.
type Answer struct {
	// Status is that of an HTTP answer, whose body quotes the login. A SOCKS5 client gets a refusal. Without a status, the vendor
	// closes the connection.
	Status int
	// Header is a line such as "X-Error: no peer". Defaults to none.
	Header string
	// Hang makes the vendor stay silent until the client leaves.
	Hang bool
}

// VendorConfig describes a vendor.
type VendorConfig struct {
	// Scheme is http or socks5h. Defaults to http.
	Scheme string
	// Format is one of LoginFormats.
	Format string
	// Dead returns what exit n answers, or nil if it works. Exits count from 0 in the order of their first use. Defaults to none.
	Dead func(n int) *Answer
}

// Vendor is a rotating proxy. It keeps an exit for each ID in a login, and has a new one for each request without an ID.
type Vendor struct {
	// Address is its host:port.
	Address string

	cfg    VendorConfig
	format *regexp.Regexp
	sites  *Sites

	mu       sync.Mutex
	byID     map[string]*vendorExit
	exits    map[string]*vendorExit // by address
	refusal  *Answer
	requests int
}

type vendorExit struct {
	Proxy
	country string
	dead    *Answer
}

// StartVendor starts a vendor.
func (w *World) StartVendor(c VendorConfig) *Vendor {
	w.t.Helper()
	l := newMeter(w.listen(w.Address(100+int(w.proxies.Add(1))) + ":0"))
	w.t.Cleanup(func() { _ = l.Close() })
	v := &Vendor{
		Address: l.Addr().String(), cfg: c, format: regexp.MustCompile("^" + c.Format + "$"), sites: w.Sites,
		byID: map[string]*vendorExit{}, exits: map[string]*vendorExit{},
	}
	if c.Scheme != "socks5h" {
		go func() { _ = newServer(v.serveHTTP).Serve(l) }()
		return v
	}
	go func(ctx context.Context) {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go v.serveSOCKS(ctx, socksClient{c})
		}
	}(w.t.Context())
	return v
}

// Refuse makes the vendor give an answer to all requests. With nil it serves again.
func (v *Vendor) Refuse(a *Answer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.refusal = a
}

// KillExit makes the exit with an address give an answer from now on.
func (v *Vendor) KillExit(address string, a *Answer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.exits[address].dead = a
}

// Country returns the country of an exit in lower case, or "" if its login named none.
func (v *Vendor) Country(address string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.exits[address].country
}

// Requests returns the number of requests so far, probes included.
func (v *Vendor) Requests() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.requests
}

// choose returns the exit for a login, or the answer that takes its place.
func (v *Vendor) choose(login string) (*Proxy, *Answer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.requests++
	parts := v.format.FindStringSubmatch(login)
	if parts == nil || v.refusal != nil {
		return nil, cmp.Or(v.refusal, &Answer{Status: http.StatusProxyAuthRequired})
	}
	id := parts[v.format.SubexpIndex("id")]
	e := v.byID[id] // a new country within a session is ignored, as some vendors do
	if n := len(v.exits); e == nil || id == "" {
		e = &vendorExit{Proxy: Proxy{Exit: fmt.Sprintf("127.32.%d.%d", n/250, n%250+1), sites: v.sites}}
		if e.country = strings.ToLower(parts[v.format.SubexpIndex("country")]); v.cfg.Dead != nil {
			e.dead = v.cfg.Dead(n)
		}
		v.byID[id], v.exits[e.Exit] = e, e
	}
	return &e.Proxy, e.dead
}

func (v *Vendor) serveHTTP(w http.ResponseWriter, r *http.Request) {
	login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
	switch exit, a := v.choose(string(login)); {
	case a == nil && r.Method == http.MethodConnect:
		exit.tunnel(w, r)
	case a == nil:
		transport := &http.Transport{DialContext: exit.dial, DisableCompression: true, DisableKeepAlives: true}
		(&httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: transport, ErrorLog: newServer(nil).ErrorLog}).ServeHTTP(w, r)
	case a.Hang:
		<-r.Context().Done()
	case a.Status == 0:
		panic(http.ErrAbortHandler)
	default:
		if name, value, ok := strings.Cut(a.Header, ": "); ok {
			w.Header().Set(name, value)
		}
		http.Error(w, "no service for "+string(login), a.Status)
	}
}

func (v *Vendor) serveSOCKS(ctx context.Context, c socksClient) {
	defer c.Close()
	var exit *Proxy
	var a *Answer
	accepted := c.login(func(user, password string) bool {
		exit, a = v.choose(user + ":" + password)
		return exit != nil
	})
	switch {
	case !accepted:
	case a == nil:
		exit.connectSOCKS(ctx, c)
	case a.Hang:
		_, _ = io.Copy(io.Discard, c)
	default:
		if c.destination(); a.Status != 0 {
			c.reply(socksUnreachable)
		}
	}
}
