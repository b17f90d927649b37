package discovery_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestFollowerAddsTheWarningsOfTheLeader(t *testing.T) {
	leader := leading(t)
	leader.Warnings = func() []string { return []string{"both", "leader"} }
	for want, way := range map[string]transport{
		`{"warnings":["own","both","leader"]}`: to(handler(t, leader)),
		`{"warnings":["own","both"]}`:          func(*http.Request) (*http.Response, error) { return nil, io.EOF },
	} {
		follower := following(t, way)
		follower.Warnings = func() []string { return []string{"own", "both"} }
		if got := serve(t, handler(t, follower), request(t, "GET /v1/warnings", "")); strings.TrimSpace(got.Body.String()) != want {
			t.Errorf("got %d %s, want %s", got.Code, got.Body, want)
		}
	}
}
