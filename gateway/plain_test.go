package gateway_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPlainHeaders(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", func(w http.ResponseWriter, r *http.Request) {
			f.equal("URL", r.RequestURI, "http://shop.test/a%2Fb?x=1;y")
			f.equal("request", r.Header, http.Header{"Cookie": {"c"}, "Proxy-Authorization": {basic("a:pw")}})
			maps.Copy(w.Header(), http.Header{"Connection": {"X-Hop"}, "X-Hop": {"1"}, "Keep-Alive": {"1"}, "Etag": {"e"}, "Date": nil})
		})
		c := f.ask("", get+"a%2Fb?x=1;y", "Cookie: c", "Connection: X-Hop", "X-Hop: 1", "Proxy-Connection: keep-alive", "TE: trailers")
		f.equal("response", slices.Sorted(maps.Keys(c.resp.Header)), "[Content-Length Etag Proxy-Status Proxyfleet-Lease]")
	})
}

func TestKeepAliveSharesNoLease(t *testing.T) {
	f := overTCP(t)
	f.proxy("a", status(200))
	c := f.ask("", get)
	first := *c
	if c.send(head("", get)); c.leaseID() == first.leaseID() {
		t.Errorf("two requests share the lease %s", c.leaseID())
	}
	f.equal("without a login", c.send(get+" HTTP/1.1\r\nHost: x\r\n\r\n"), 407)
}

func TestPlainBans(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.fixPace()
		f.proxy("a", raw("HTTP/1.1 429 Later\r\nRetry-After: 3600\r\nContent-Length: 0\r\n\r\n"))
		f.proxy("b", status(403))
		f.equal("time", took(func() { f.equal("the last response", f.ask("", get), "403 b") }), "0s")
		f.equal("reports", &f.store.Faults, "a rate_limited shop.test")
	})
}

func TestPlainRetryAfter(t *testing.T) {
	virtual(t, func(f *fixture) {
		until := time.Now().Add(3 * time.Second)
		f.proxy("a", func(w http.ResponseWriter, r *http.Request) {
			if time.Now().Before(until) && r.URL.Path == "/" {
				w.Header().Set("Retry-After", "3")
				http.Error(w, "later", http.StatusTooManyRequests)
			}
		}, oneLease)
		f.equal("first page", f.ask("", get+"open"), "200 a") // a request waits only for a site that has served
		f.equal("time", took(func() { f.equal("answer", f.ask("", get), "200 a") }), "3s")
	})
}

func TestPlainBodies(t *testing.T) {
	for _, c := range []struct {
		method    string
		size      int
		firstDead bool
		want      string
	}{{"POST", 10, true, "200 b"}, {"POST", 1e5, true, "200 b"}, {"POST", 10, false, "503 a"}, {"PUT", 10, false, "200 b"}, {"PUT", 1e5, false, "503 a"}} {
		virtual(t, func(f *fixture) {
			body := strings.Repeat("x", c.size)
			reading := func(code int) http.HandlerFunc {
				return func(w http.ResponseWriter, r *http.Request) {
					f.equal("body", string(must(io.ReadAll(r.Body))), body)
					w.WriteHeader(code)
				}
			}
			if first := f.proxy("a", reading(503)); c.firstDead {
				first.Close()
			}
			f.proxy("b", reading(200))
			f.equal(fmt.Sprint(c), f.open().send(head("", c.method+" http://shop.test/", fmt.Sprint("Content-Length: ", c.size))+body), c.want)
		})
	}
}

// A response is passed on as it arrives, so one that breaks off is not repeated and must not look complete.
func TestPlainStream(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				return
			}
			for range 3 {
				io.WriteString(w, "x")
				http.NewResponseController(w).Flush()
				advance(4 * time.Minute)
			}
			f.equal("leases during the stream", f.store.Active("default/a"), 1)
			panic(http.ErrAbortHandler)
		})
		f.working("b")
		c := f.open()
		io.WriteString(c, head("", get))
		f.equal("time to the head", took(func() { c.resp = must(http.ReadResponse(c.in, nil)) }), "0s")
		body, err := io.ReadAll(c.resp.Body)
		f.equal("body", string(body), "xxx")
		f.equal("error", err, io.ErrUnexpectedEOF)
		f.equal("the request, and one check", &f.seen, "a GET shop.test, a CONNECT shop.test:80")
	})
}

func TestPlainUpgrade(t *testing.T) {
	virtual(t, func(f *fixture) {
		f.proxy("a", func(w http.ResponseWriter, _ *http.Request) {
			c, _, _ := http.NewResponseController(w).Hijack()
			defer c.Close()
			io.WriteString(c, "HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
			io.Copy(c, c)
		})
		c := f.ask("", get, "Connection: Upgrade", "Upgrade: echo")
		advance(2 * time.Minute)
		io.WriteString(c, "ping\n")
		f.equal("echo", must(c.in.ReadString('\n')), "ping\n")
	})
}
