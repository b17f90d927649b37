package forward

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

const (
	okHead = "HTTP/1.1 200 OK\r\n"
	page   = okHead + "Content-Length: 2\r\n\r\nok"
)

// lineTo returns a line to a server that sends one response for each request, and then nothing. It closes after a form feed.
func lineTo(near, socket, far net.Conn, responses ...string) *Line {
	go func() {
		in := bufio.NewReader(far)
		defer far.Close()
		for _, response := range responses {
			http.ReadRequest(in)
			response, closes := strings.CutSuffix(response, "\f")
			if io.WriteString(far, response); closes {
				return
			}
		}
		io.Copy(io.Discard, in)
	}()
	return NewLine(near, socket, &http.Transport{ResponseHeaderTimeout: time.Minute, MaxResponseHeaderBytes: 200})
}

// fetch describes the result of a request.
func fetch(ctx context.Context, l *Line) (text string) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(code int, _ textproto.MIMEHeader) error {
		text += fmt.Sprint(code, " ")
		return nil
	}})
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://shop.test/", nil)
	resp, err := l.RoundTrip(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(text, resp.StatusCode, " ", string(body), resp.Trailer.Get("Sum"))
}

func TestLine(t *testing.T) {
	long := strings.Repeat("x", 5000)
	for name, c := range map[string]struct {
		response, want string
		reusable       bool
	}{
		"a page":          {page, "200 ok", true},
		"a long body":     {okHead + "Content-Length: 5000\r\n\r\n" + long, "200 " + long, true},
		"no body":         {"HTTP/1.1 204 No\r\n\r\n", "204 ", true},
		"a trailer":       {okHead + "Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nSum: 1\r\n\r\n", "200 ok1", true},
		"early hints":     {"HTTP/1.1 103 Hints\r\n\r\n" + page, "103 200 ok", true},
		"surplus bytes":   {page + page, "200 ok", false},
		"the last one":    {okHead + "Connection: close\r\nContent-Length: 0\r\n\r\n", "200 ", false},
		"until the close": {okHead + "\r\nok\f", "200 ok", false},
		"a cut body":      {page[:len(page)-1] + "\f", "unexpected EOF", false},
		"closed":          {"\f", "unexpected EOF", false},
		"an idle timeout": {"HTTP/1.1 408 Timeout\r\n\r\n", "unexpected EOF", false},
		"an upgrade":      {"HTTP/1.1 101 Switching\r\n\r\n", "malformed response with status 101", false},
		"a long head":     {okHead + "A: " + long + "\r\n\r\n", "the response headers exceeded 200 bytes", false},
		"endless hints":   {strings.Repeat("HTTP/1.1 103 Hints\r\n\r\n", 20), "the response headers exceeded 200 bytes", false},
		"no head":         {"", "read pipe: i/o timeout", false},
		"a stalled body":  {page[:len(page)-1], "context deadline exceeded", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				defer near.Close()
				l := lineTo(near, near, far, page, c.response)
				first, cancel := context.WithCancel(t.Context())
				fetch(first, l)
				cancel() // which must not affect the next request
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				if got := fetch(ctx, l); got != c.want || l.Reusable() != c.reusable {
					t.Errorf("got %.80q and reusable %t, want %.80q and %t", got, l.Reusable(), c.want, c.reusable)
				}
			})
		})
	}
}

func TestLineNoticesBytesWhileItsRequestWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		l := lineTo(near, near, far, page, page)
		fetch(t.Context(), l)
		paced := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
			io.WriteString(far, okHead+"Content-Length: 5\r\n\r\nother")
			time.Sleep(time.Second)
		}})
		if got := fetch(paced, l); got != "unexpected EOF" {
			t.Errorf("got %q, want the error of a stale connection", got)
		}
	})
}

// tunnel is a connection of a custom dialer, which hides its socket.
type tunnel struct{ net.Conn }

func TestLineNoticesLateBytes(t *testing.T) {
	site := httptest.NewTLSServer(nil) // for its certificate
	defer site.Close()
	trust := site.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	trust.ServerName = "example.com"
	for name, c := range map[string]struct {
		hidden bool
		layers int
	}{
		"a socket": {false, 0}, "TLS": {false, 1}, "TLS in TLS": {false, 2},
		"no socket": {true, 0}, "TLS without a socket": {true, 1}, "TLS in TLS without a socket": {true, 2},
	} {
		t.Run(name, func(t *testing.T) {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			testenv.Check(t, err)
			defer listener.Close()
			socket, err := net.Dial("tcp", listener.Addr().String())
			testenv.Check(t, err)
			defer socket.Close()
			far, err := listener.Accept()
			testenv.Check(t, err)
			if c.hidden {
				socket = tunnel{socket}
			}
			near := socket
			for range c.layers {
				near, far = tls.Client(near, trust), tls.Server(far, site.TLS)
			}
			l := lineTo(near, socket, far, page, page, page)
			for range 3 {
				if got := fetch(t.Context(), l); got != "200 ok" || !l.Reusable() {
					t.Fatalf("got %q and reusable %t", got, l.Reusable())
				}
			}
			io.WriteString(far, page)
			poll.Until(t, "the line is not reusable", func() bool { return !l.Reusable() })
		})
	}
}
