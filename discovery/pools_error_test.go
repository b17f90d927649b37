package discovery_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/pool"
)

func TestErrorOfThePoolsIsAFailureAndIsLogged(t *testing.T) {
	var log bytes.Buffer
	c := config(t)
	c.Logger = logTo(&log)
	c.Pools = func(context.Context) ([]*pool.Pool, error) { return nil, errors.New("the disk is gone") }
	got := serve(t, handler(t, c), request(t, "GET /v1/pools", ""))
	if got.Code != http.StatusInternalServerError || !strings.Contains(log.String(), "the disk is gone") {
		t.Errorf("got %d %s, and the log has %s", got.Code, got.Body, &log)
	}
}
