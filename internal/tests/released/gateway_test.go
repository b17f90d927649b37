package released

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// tryGateway sends each request through the gateway.
func (f *fleet) tryGateway(t *testing.T) {
	gateway, err := url.Parse(f.log.find("serving the gateway", "url"))
	testenv.Check(t, err)
	client := &http.Client{Timeout: patience, Transport: &http.Transport{
		Proxy: http.ProxyURL(gateway), TLSClientConfig: &tls.Config{RootCAs: f.roots}, DisableKeepAlives: true,
	}}
	for _, row := range rows(t, "gateway.txt") {
		cells := strings.Fields(f.expand(t, row))
		status, answer, login, method, target, texts := cells[0], cells[1], cells[2], cells[3], cells[4], cells[5:]
		user, password, _ := strings.Cut(login, ":")
		gateway.User = url.UserPassword(user, password)
		r, err := http.NewRequestWithContext(t.Context(), method, target, http.NoBody)
		testenv.Check(t, err)
		response, err := client.Do(r)
		testenv.Check(t, err)
		head, _ := httputil.DumpResponse(response, false)
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if err := f.checkAnswer(answer, body); err != nil || strconv.Itoa(response.StatusCode) != status {
			t.Errorf("%s: keep the released answer: %v\n%s%s", row, err, head, body)
		}
		for _, text := range texts {
			if !strings.Contains(string(head), text) {
				t.Errorf("%s: a release answered with %s: keep it\n%s", row, text, head)
			}
		}
	}
}
