package client_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

func TestFollowsReachesTheStore(t *testing.T) {
	store, err := lease.NewMemory(lease.Config{})
	testenv.Check(t, err)
	for _, name := range []string{"a", "b"} {
		store.Set(lease.Candidate{Key: name, Healthy: true, MaxLeases: 2, Endpoint: lease.Endpoint{Name: name, Scheme: "http", Host: "192.0.2.9", Port: 80}})
	}
	c := serve(t, discovery.Config{Leases: store})
	first, err := c.Acquire(t.Context(), lease.Request{})
	testenv.Check(t, err)
	second, err := c.Acquire(t.Context(), lease.Request{Follows: first.Leases[0].ID})
	testenv.Check(t, err)
	if got, want := second.Leases[0].Proxy.Name, first.Leases[0].Proxy.Name; got != want {
		t.Errorf("got %s, want %s, although that is the busier one", got, want)
	}
}

// Release 0.4.0 refuses Follows once, and still gets the fields that it knows.
func TestFollowsWithReleasedServer(t *testing.T) {
	var got []string
	c := over(t, func(r *http.Request) (*http.Response, error) {
		var body map[string]any
		err := json.NewDecoder(r.Body).Decode(&body)
		if got = append(got, fmt.Sprintf("%v %v", body["follows"], body["spread"])); body["follows"] != nil {
			return answer(http.StatusBadRequest, `{"error":"invalid_request","message":"unknown field"}`), err
		}
		return answer(http.StatusOK, `{"leaseID":"L","proxy":{"url":"http://192.0.2.1:80"}}`), err
	})
	for range 2 {
		_, err := c.Acquire(t.Context(), lease.Request{Spread: true, Follows: "K"})
		testenv.Check(t, err)
	}
	if fmt.Sprint(got) != "[K true <nil> true <nil> true]" {
		t.Errorf("the server has got %v", got)
	}
}
