package leasehttp_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/secret"
)

func TestHostIsAskedOnceByASiteThatFailsIt(t *testing.T) {
	for name, fail := range map[string]http.HandlerFunc{
		"silence": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"502":     func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
		"broken body": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "5000")
			fmt.Fprint(w, "a part")
		},
	} {
		for _, session := range []string{"", "me"} {
			t.Run(name+" "+session, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					store, err := lease.NewMemory(lease.Config{})
					testenv.Check(t, err)
					for _, key := range []string{lease.DirectKey, "paid"} {
						e := lease.Endpoint{Name: key, Scheme: "http", Host: "proxy.test", Port: 3128, User: secret.New(key)}
						store.Set(lease.Candidate{Key: key, Endpoint: e, MaxLeases: 10, Healthy: true})
					}
					var direct atomic.Int32
					site := newPipes(t, func(w http.ResponseWriter, r *http.Request) {
						login, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
						if strings.HasPrefix(string(login), lease.DirectKey) {
							direct.Add(1)
							fail(w, r)
						}
					})
					rt := newTransport(t, leasehttp.Config{Store: store, Session: func(*http.Request) string { return session }, Base: site})
					began := time.Now()
					for i := range 5 {
						resp, _, err := get(t, rt, fmt.Sprint("http://shop.test/", i))
						if err != nil || resp.StatusCode != http.StatusOK {
							t.Fatalf("page %d: %v, %v", i, resp, err)
						}
					}
					if took := time.Since(began); direct.Load() != 1 || took > 31*time.Second {
						t.Errorf("the host was asked %d times in %v", direct.Load(), took)
					}
				})
			})
		}
	}
}
