package route

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/traffic"
)

func TestInspectionIsSuspectedOnlyIfNothingAlikeWasServed(t *testing.T) {
	for _, test := range []struct {
		served, refused string
		suspected       bool
	}{
		{"/1.jpg", "/2.jpg", false},
		{"/1.html", "/2.jpg", false},
		{"/1.html", "/2.html", false},
		{"/1.jpg", "/2.html", true},
		{"/robots.txt", "/2.jpg", true},
	} {
		var hosts servedHosts
		note := func(path string, status int, result traffic.Result) string {
			p := &reply{request: httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://shop.test"+path, nil), resp: &http.Response{StatusCode: status}}
			p.rules.Inspected = true
			p.origin = &Request{asset: strings.HasSuffix(path, ".jpg")}
			return hosts.note(p, result)
		}
		note(test.served, http.StatusOK, traffic.OK)
		if got := note(test.refused, http.StatusForbidden, traffic.Forbidden) != ""; got != test.suspected {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}
