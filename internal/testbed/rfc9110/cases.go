package rfc9110

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	get      = "GET http://SITE/ HTTP/1.1\r\nHost: SITE\r\n\r\n"
	post     = "POST http://SITE/ HTTP/1.1\r\nHost: SITE\r\n"
	expect   = post + "Expect: 100-continue\r\nContent-Length: 4\r\n\r\n"
	hints    = "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
	tooLarge = "HTTP/1.1 413 Too Large\r\nContent-Length: 2\r\n\r\nno"
)

func targets(b *bed) {
	client := b.client("")
	arrives := func(target string, want ...string) {
		client.send("GET http://SITE" + target + " HTTP/1.1\r\nHost: SITE\r\n\r\n")
		site, line, _ := b.accept()
		if got := strings.TrimSuffix(strings.TrimPrefix(line, "GET "), " HTTP/1.1"); !slices.Contains(want, got) {
			b.t.Errorf("%q arrives as %q", target, got)
		}
		finish(site, client)
	}
	for _, target := range []string{
		"/%zz", "/AC%2FDC", "/AC%2fDC|live", "/1%2F2^3", "//x", "//x%2Fy//", "/100%", "/a_%?b=%_", "/käse?ö=\xff", "/a/../b/./", "/?", "/|?",
		"/?a=%zz;b&&c=|", "/{a}[b]\"`<>\\#c", "/%41?u=http://a/%", "/" + strings.Repeat("%|", 5000),
	} {
		arrives(target, target)
	}
	arrives("?a/b", "/?a/b")
	arrives("//x|%2F", "//x|%2F", "http://SITE//x|%2F") // see forward.OriginForm
}

func pipelined(b *bed) {
	body := strings.Repeat("GET http://a/%zz HTTP/1.1\r\n", 400)
	client := b.client(strings.Repeat("POST http://SITE/%2F| HTTP/1.1\r\nHost: SITE\r\nContent-Length: "+strconv.Itoa(len(body))+"\r\n\r\n"+body, 3))
	for range 3 {
		site, line, _ := b.accept()
		b.equal("the request", line, "POST /%2F| HTTP/1.1")
		site.receive(body)
		finish(site, client)
	}
}

func expectAccepted(b *bed) {
	client := b.client(expect)
	site, _, header := b.accept()
	b.equal("Expect", header.Get("Expect"), "100-continue")
	site.send("HTTP/1.1 100 Continue\r\n\r\n")
	client.response(http.StatusContinue)
	client.send("body")
	site.receive("body")
	finish(site, client)
}

func expectRefused(b *bed) {
	began := time.Now()
	client := b.client(expect)
	site, _, _ := b.accept()
	site.send(tooLarge)
	// On a slow machine the proxy may have stopped waiting for the site.
	if start, _ := client.from.Peek(12); string(start) == "HTTP/1.1 100" && time.Since(began) >= time.Second {
		client.response(http.StatusContinue)
	}
	client.response(http.StatusRequestEntityTooLarge)
	client.receive("no")
}

func earlyAnswer(b *bed) {
	for _, start := range []string{"Content-Length: 100000\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n"} {
		client := b.client(post + start)
		site, _, _ := b.accept()
		site.send(tooLarge)
		client.response(http.StatusRequestEntityTooLarge)
		client.receive("no")
	}
}

func earlyAnswerAndReset(b *bed) {
	for range 20 { // the answer races with a failed write
		client := b.client(post + "Content-Length: 9000000000\r\n\r\n")
		var upload sync.WaitGroup
		upload.Go(func() {
			for part := make([]byte, 32<<10); ; {
				if _, err := client.conn.Write(part); err != nil {
					return
				}
			}
		})
		site, _, _ := b.accept()
		site.receive("\x00")
		site.send(tooLarge)
		b.must(site.conn.Close())
		client.response(http.StatusRequestEntityTooLarge)
		client.receive("no")
		b.must(client.conn.Close())
		upload.Wait()
	}
}

func proxyStatus(b *bed) {
	client := b.client(get)
	site, _, _ := b.accept()
	site.send("HTTP/1.1 204 No Content\r\nProxy-Status: cdn\r\nProxy-Status: vendor\r\n\r\n")
	if got := strings.Join(client.response(http.StatusNoContent).Values("Proxy-Status"), ", "); !strings.HasPrefix(got, "cdn, vendor") {
		b.t.Errorf("Proxy-Status is %q", got)
	}
}

func interim(b *bed) {
	client := b.client(get)
	site, _, _ := b.accept()
	site.send(hints)
	b.equal("Link", client.response(http.StatusEarlyHints).Get("Link"), "</a>")
	finish(site, client)
}

func noInterim(b *bed) {
	client := b.client("POST http://SITE/ HTTP/1.0\r\nExpect: 100-continue\r\nConnection: Upgrade\r\nUpgrade: a\r\nContent-Length: 4\r\n\r\nbody")
	site, _, header := b.accept()
	b.equal("what asks for a 1xx", header.Get("Expect")+header.Get("Upgrade"), "")
	site.receive("body")
	site.send("HTTP/1.1 100 Continue\r\n\r\n" + hints)
	finish(site, client)
}

func halfClosed(b *bed) {
	for head, body := range map[string]string{get: "", post + "Content-Length: 4\r\n\r\n": "body"} {
		client := b.client(head + body)
		b.must(client.conn.CloseWrite())
		site, _, _ := b.accept()
		site.receive(body)
		finish(site, client)
	}
}

func halfClosedTunnel(b *bed) {
	client := b.client("CONNECT SITE HTTP/1.1\r\nHost: SITE\r\n\r\nGET /% HTTP/1.0\r\n\r\n")
	b.must(client.conn.CloseWrite())
	client.response(http.StatusOK)
	site, line, _ := b.accept()
	b.equal("the request", line, "GET /% HTTP/1.0")
	finish(site, client)
}

func reset(b *bed) {
	client := b.client(get)
	site, _, _ := b.accept()
	b.must(client.conn.SetLinger(0))
	b.must(client.conn.Close())
	_, err := io.Copy(io.Discard, site.from)
	b.must(err)
}
