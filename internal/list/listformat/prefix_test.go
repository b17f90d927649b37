package listformat

import (
	"fmt"
	"testing"
)

func TestTextBeforeAProxyIsNoLogin(t *testing.T) {
	const address = "u:sesame@h.example:80"
	lines := []string{"DATABASE_URL=postgres://" + address, "url=http://" + address, "proxy: http://" + address, "http://http://" + address,
		"Berlin socks5://" + address, `PROXY_URL="http://` + address + `"`, "PROXY=h.example:80:u:sesame"}
	for _, before := range []string{
		"PROXY_URL=", "PROXY_2 = ", "https_proxy=", "proxy = ", "export P=", "set P=", "$env:HTTP_PROXY=", "- ", "12. ", "curl -x ", "--proxy-server=",
	} {
		lines = append(lines, before+address, before+"http://"+address)
	}

	for _, line := range lines {
		for _, format := range []string{"a:1\n%s\n", "a:1\n%s:DE\n", "[\"a:1\",\n%q]", "a:1\n{\"url\": %q}"} {
			list := fmt.Sprintf(format, line)
			if got, want := describe(t, list), "http a 1 /; !2"; got != want {
				t.Errorf("%q is %q, want %q", list, got, want)
			}
		}
	}
}

func TestLoginThatResemblesAPrefixIsKept(t *testing.T) {
	for line, login := range map[string]string{
		"country=DE:p@h:80":                "country=DE/p",
		"premium_proxy=true:p@h:80":        "premium_proxy=true/p",
		"QUJDRA==:p@h:80":                  "QUJDRA==/p",
		"Jo Doe:p@h:80":                    "Jo Doe/p",
		"jo-doe://8A=@h:80":                "jo-doe///8A=",
		"key:hook=https://a.example/@h:80": "key/hook=https://a.example/",
		"http://PROXY=1:p@h:80":            "PROXY=1/p",
		"http://A%3Dhttp:%2F%2Fp@h:80":     "A=http///p",
		"h:80:PROXY=1:p":                   "PROXY=1/p",
	} {
		if got, want := describe(t, line), "http h 80 "+login; got != want {
			t.Errorf("%q is %q, want %q", line, got, want)
		}
	}
}
