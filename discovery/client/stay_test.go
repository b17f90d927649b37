package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

func TestStayReachesTheStore(t *testing.T) {
	store, err := lease.NewMemory(lease.Config{})
	testenv.Check(t, err)
	for _, name := range []string{"a", "b"} {
		store.Set(lease.Candidate{Key: name, Healthy: true, MaxLeases: 1, Endpoint: lease.Endpoint{Name: name, Scheme: "http", Host: "192.0.2.9", Port: 80}})
	}
	c := serve(t, discovery.Config{Leases: store})
	_, err = c.Acquire(t.Context(), lease.Request{Session: "s"})
	testenv.Check(t, err)
	_, err = c.Acquire(t.Context(), lease.Request{Session: "s", Stay: time.Minute})
	if none, ok := errors.AsType[*lease.NoMatch](err); !ok || none.Considered != 1 || none.AtCapacity != 1 {
		t.Errorf("with Stay: %v", err)
	}
	if g, err := c.Acquire(t.Context(), lease.Request{Session: "s"}); !g.Moved {
		t.Errorf("without Stay: %+v, %v", g, err)
	}
}

// Release 0.3.0 refuses Stay once, and still gets the fields that it knows.
func TestStayWithReleasedServer(t *testing.T) {
	var got []string
	c := over(t, func(r *http.Request) (*http.Response, error) {
		var body map[string]any
		err := json.NewDecoder(r.Body).Decode(&body)
		if got = append(got, fmt.Sprint(body["staySeconds"], body["spread"])); body["staySeconds"] != nil {
			return answer(http.StatusBadRequest, `{"error":"invalid_request","message":"unknown field"}`), err
		}
		return answer(http.StatusOK, `{"leaseID":"L","proxy":{"url":"http://192.0.2.1:80"}}`), err
	})
	for range 2 {
		_, err := c.Acquire(t.Context(), lease.Request{Session: "s", Spread: true, Stay: time.Minute})
		testenv.Check(t, err)
	}
	if fmt.Sprint(got) != "[60 true <nil> true <nil> true]" {
		t.Errorf("the server has got %v", got)
	}
}
