package dial_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/network/dial"
	"github.com/proxyfleet/fleet/secret"
)

func TestSignOf(t *testing.T) {
	for _, c := range []struct {
		status      int
		name, value string
		want        dial.Sign
	}{
		{407, "x-brd-err-code", "client_10020", dial.WrongLogin},
		{403, "x-brd-err-code", "policy_20050", dial.Denied},
		{429, "x-brd-error", "rate limit exceeded", dial.Busy},
		{502, "x-brd-err-code", "client_10100", dial.NoTraffic},
		{502, "x-brd-error", "Zone has reached usage limit", dial.NoTraffic},
		{502, "x-brd-error", "No peer", dial.NoExit},
		{502, "x-brd-err-code", "policy_20140", dial.Denied},
		{402, "x-brd-err-code", "policy_20130", dial.Denied},
		{402, "x-brd-error", "Bright Data limits access to this site", dial.Denied},
		{401, "x-brd-err-code", "client_10050", dial.WrongLogin},
		{502, "Proxy-Status", `brd.superproxy.io; received-status=502; error="http_request_denied"; details="client_10100: limit"`, dial.NoTraffic},
		{502, "Proxy-Status", `brd.superproxy.io; error="destination_ip_unroutable"; details="target_40001: no route"`, dial.NoExit},
		{402, "Proxy-Status", `cdn, brd.superproxy.io; error="http_request_error"; details="policy_20130: no POST"`, dial.Denied},
		{400, "Proxy-Status", `v; error=destination_ip_unroutable; details="client-10060: not in this zone"`, dial.Denied},
		{429, "Proxy-Status", `brd.superproxy.io; error=http_request_denied; details="client_10110: usage limit per minute"`, dial.Busy},
		{403, "Proxy-Status", "brd.superproxy.io; received-status=403", ""},
		{403, "Proxy-Status", "v; error=http_request_denied", dial.Denied},
		{402, "Proxy-Status", `v; error=http_request_denied; details="traffic used up"`, dial.NoTraffic},
		{429, "Proxy-Status", "v; error=connection_limit_reached", dial.Busy},
		{503, "Proxy-Status", "v; error=destination_unavailable", dial.NoExit},
		{407, "X-Error-Description", "Traffic limit reached", dial.NoTraffic},
		{525, "X-Error-Description", "No exit found", dial.NoExit},
		{402, "X-Webshare-Reason", "bandwidthlimit", dial.NoTraffic},
		{503, "X-Crawlera-Error", "banned", dial.NoExit},
		{452, "Server", "any", dial.NoTraffic},
		{404, "X-Error-Description", "no such page", ""},
		{400, "X-Error-Description", "bad parameter", dial.Denied},
		{402, "X-Error-Description", "card declined", ""},
		{200, "Zyte-Error-Type", "any", ""},
		{429, "Server", "any", ""},
		{504, "Proxy-Status", "v; error=connection_timeout", ""},
	} {
		h := http.Header{}
		h.Set(c.name, c.value)
		if got := dial.SignOf(c.status, h, true); got != c.want {
			t.Errorf("%d with %s: %q, want %q", c.status, h, got, c.want)
		}
	}
	if got := dial.SignOf(452, nil, false); got != "" {
		t.Errorf("a site's 452 is %q", got)
	}
	if got := dial.SignOf(400, http.Header{"X-Error-Description": {"missing field"}}, false); got != "" {
		t.Errorf("a site's 400 is %q", got)
	}
}

func TestQuotes(t *testing.T) {
	q := dial.Proxy{User: secret.New("customer-acme77-session-12345678"), Password: secret.New(`s&s/me "1_country-de`)}.Quotes(true, "")
	for text, want := range map[string]bool{
		`S&S/ME "1 is wrong`:              true,
		`?p=s%26s%2Fme+%221`:              true,
		`?p=s%2526s%252fme%2520%25221`:    true,
		`s&amp;s/me &#34;1`:               true,
		`{"p":"s\u0026s\/me \"1"}`:        true,
		`100% \x73\x26s/me \"1\`:          true,
		"no account acme77":               true,
		"cyZzL21lICIx":                    true,
		"dear customer, session 12345678": false,
	} {
		if q.In(text) != want {
			t.Errorf("%s: want %v", text, want)
		}
	}
	word := dial.Proxy{User: secret.New("me"), Password: secret.New("secret")}
	if !word.Quotes(true, "").In("/secret") || word.Quotes(false, "").In("/secret") || !word.Quotes(false, "").In("me:secret") {
		t.Error("a password of letters must count only with words, or with its user")
	}
}

func TestQuotesLeaveOutWhatIsKnown(t *testing.T) {
	q := dial.Proxy{User: secret.New("acme77-shop.test"), Password: secret.New("sesame1")}.Quotes(true, "shop.test sesame1")
	for text, want := range map[string]bool{"http://shop.test/": false, "acme77": true, "sesame1": true} {
		if q.In(text) != want {
			t.Errorf("%s: want %v", text, want)
		}
	}
}

func BenchmarkQuotes(b *testing.B) {
	q := dial.Proxy{User: secret.New("customer-acme77-session-12345678"), Password: secret.New("sesame1")}.Quotes(true, "")
	page := strings.Repeat(`<li><a class="item" href="/a%20b?c=1&amp;d=2">An ordinary Link</a></li>`, 3600)
	b.SetBytes(int64(len(page)))
	for b.Loop() {
		q.In(page)
	}
}
