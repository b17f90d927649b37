package gateway_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/textproto"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/mccutchen/go-httpbin/v2/httpbin"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// seen is a request as the site has got it.
type seen struct {
	Proto, Method, Host, URI, Body string
	Header, Trailer                http.Header
	Length                         int64
}

// answer is a response as the client has got it.
type answer struct {
	Proto, Status, Body string
	Header, Trailer     http.Header
}

// probe is a request to go-httpbin. A chunked one has no length, and a trailer.
type probe struct {
	method, path, body string
	header             http.Header
	chunked            bool
}

func probes() []probe {
	return []probe{
		{method: "GET", path: "/get?a=1&a=2&b=%2f+c;d"},
		{method: "GET", path: "/anything/a%2Fb/%C3%A4"},
		{method: "GET", path: "/headers", header: http.Header{"X-Twice": {"1", "2"}, "X-Empty": {""}, "User-Agent": {""}, "X-Forwarded-For": {"192.0.2.1"}}},
		{method: "GET", path: "/bearer", header: http.Header{"Authorization": {"Bearer key"}}},
		{method: "GET", path: "/basic-auth/me/secret"},
		{method: "GET", path: "/cookies/set?a=1"},
		{method: "GET", path: "/cookies", header: http.Header{"Cookie": {"b=2; c=3"}}},
		{method: "GET", path: "/redirect/3"},
		{method: "GET", path: "/gzip", header: http.Header{"Accept-Encoding": {"gzip, br"}}},
		{method: "GET", path: "/range/1000", header: http.Header{"Range": {"bytes=10-19"}}},
		{method: "GET", path: "/etag/a", header: http.Header{"If-None-Match": {`"a"`}}},
		{method: "GET", path: "/stream-bytes/100000?seed=1&chunk_size=999"},
		{method: "GET", path: "/trailers?X-Sum=1", header: http.Header{"Te": {"trailers"}}},
		{method: "GET", path: "/response-headers?Set-Cookie=a%3D1&Set-Cookie=b%3D2"},
		{method: "GET", path: "/image/png"},
		{method: "GET", path: "/status/204"},
		{method: "GET", path: "/status/404"},
		{method: "GET", path: "/anything", body: "a query"},
		{method: "HEAD", path: "/html"},
		{method: "OPTIONS", path: "/anything", header: http.Header{"Origin": {"https://other.test"}}},
		{method: "POST", path: "/post"},
		{method: "POST", path: "/post", body: "a=1&b=2", header: http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}},
		{method: "POST", path: "/status/201", body: strings.Repeat("x", 200_000), header: http.Header{"Expect": {"100-continue"}}},
		{method: "POST", path: "/redirect-to?url=/post&status_code=307", body: "again"},
		{method: "PUT", path: "/put", body: "in chunks", chunked: true},
		{method: "PATCH", path: "/patch", body: `{"a":1}`, header: http.Header{"Content-Type": {"application/json"}}},
		{method: "DELETE", path: "/delete"},
		{method: "PROPFIND", path: "/anything"},
	}
}

// recordedSite is go-httpbin, which sends each request to a channel.
func recordedSite(requests chan<- seen) http.HandlerFunc {
	site := httpbin.New()
	return func(w http.ResponseWriter, r *http.Request) {
		body := string(must(io.ReadAll(r.Body)))
		if r.Header.Get("Expect") != "" {
			r.Header.Del("Connection") // a documented difference
		}
		requests <- seen{r.Proto, r.Method, r.Host, r.RequestURI, body, r.Header.Clone(), r.Trailer, r.ContentLength}
		r.Body, r.RemoteAddr = io.NopCloser(strings.NewReader(body)), "192.0.2.1:1"
		site.ServeHTTP(w, r)
	}
}

// send returns the answer to a probe, and the requests that the site has got for it.
func (p probe) send(t *testing.T, c *http.Client, requests <-chan seen) (a answer, all []seen) {
	r := must(http.NewRequest(p.method, "https://shop.test"+p.path, strings.NewReader(p.body)))
	if p.header != nil {
		r.Header = p.header.Clone()
	}
	if p.chunked {
		r.ContentLength, r.Trailer = -1, http.Header{"X-Sum": {"1"}}
	}
	resp, err := c.Do(r)
	testenv.Check(t, err)
	defer resp.Body.Close()
	body := string(must(io.ReadAll(resp.Body)))
	for _, name := range []string{"Date", "Proxy-Status", "Proxyfleet-Lease"} {
		resp.Header.Del(name)
	}
	for len(requests) > 0 {
		all = append(all, <-requests)
	}
	return answer{resp.Proto, resp.Status, body, resp.Header, resp.Trailer}, all
}

func TestSiteSeesTheSameUnderInspection(t *testing.T) {
	eachVersion(t, "", func(v visitor) {
		requests := make(chan seen, 100)
		v.proxy("a", v.relayTo(recordedSite(requests)))
		l := v.listen()
		v.network.Serve(tls.NewListener(l, v.siteTLS), recordedSite(requests))
		direct := &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return v.dial(ctx, network, l.Addr().String())
			},
			TLSClientConfig: &tls.Config{RootCAs: v.siteRoots}, ForceAttemptHTTP2: v.major == 2,
		}}
		defer direct.CloseIdleConnections()
		direct.Jar, v.Jar = must(cookiejar.New(nil)), must(cookiejar.New(nil))
		for _, p := range probes() {
			wantAnswer, wantSeen := p.send(v.T, direct, requests)
			gotAnswer, gotSeen := p.send(v.T, v.Client, requests)
			if diff := cmp.Diff(wantSeen, gotSeen); diff != "" {
				v.Errorf("%s %s at the site (-direct +inspected):\n%.2000s", p.method, p.path, diff)
			}
			if diff := cmp.Diff(wantAnswer, gotAnswer); diff != "" {
				v.Errorf("%s %s at the client (-direct +inspected):\n%.2000s", p.method, p.path, diff)
			}
		}
	})
}

func TestHeaderNamesKeepTheirSpelling(t *testing.T) {
	f := inspect(t)
	f.rawSite(func(c *tls.Conn) {
		for in := textproto.NewReader(bufio.NewReader(c)); ; {
			var lines []string
			for line, _ := in.ReadLine(); line != ""; line, _ = in.ReadLine() {
				lines = append(lines, line)
			}
			if lines == nil {
				return
			}
			body := strings.Join(slices.Sorted(slices.Values(lines[1:])), "|")
			fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		}
	})
	c := f.secure()
	for _, lines := range [][]string{
		{"Host: shop.test", "SOAPAction: a", "app_key: b", "user-agent: c"},
		{"App_Key: b", "Host: shop.test", "Soapaction: a", "User-Agent: c"},
	} {
		f.equal("header", c.send("GET / HTTP/1.1\r\n"+strings.Join(lines, "\r\n")+"\r\n\r\n").body, strings.Join(lines, "|"))
	}
}
