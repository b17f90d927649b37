package discovery_test

import (
	"net/http"
	"testing"

	"github.com/proxyfleet/fleet/lease"
)

func TestEmptyCooldownFilterIsRefused(t *testing.T) {
	store, err := lease.NewMemory(lease.Config{})
	if err != nil {
		t.Fatal(err)
	}
	c := config(t)
	c.Leases = store
	h := handler(t, c)
	for query, want := range map[string]int{
		"":                    http.StatusOK,
		"?target=shop":        http.StatusOK,
		"?target=":            http.StatusBadRequest,
		"?proxy=&target=shop": http.StatusBadRequest,
	} {
		if got := serve(t, h, request(t, "DELETE /v1/cooldowns"+query, "")); got.Code != want {
			t.Errorf("%q: status %d, want %d", query, got.Code, want)
		}
	}
}
