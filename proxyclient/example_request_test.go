package proxyclient_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/proxyclient"
)

// A context gives requests a sticky session and a country. A rule names one block page, and the crawler reports another itself.
func Example_oneRequest() {
	config := proxyclient.Config{
		ProbeURL: "http://probe.test/",
		Rules:    []lease.Rule{{Name: "shop.test", Blocked: lease.Signs{Text: "Access denied"}}},
	}
	for _, country := range []string{"DE", "FR"} {
		// This server stands in for a proxy, and answers every request itself.
		pages := map[string]string{"/cart": "a cart in " + country, "/admin": "Access denied", "/search": "a puzzle"}
		standIn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, pages[r.URL.Path]) }))
		defer standIn.Close()
		config.Proxies = append(config.Proxies, fmt.Sprintf("user:password@%s:%s", standIn.Listener.Addr(), country))
	}
	client, err := proxyclient.New(context.Background(), config)
	if err != nil {
		log.Print(err)
		return
	}
	defer client.Close()

	ctx := leasehttp.WithSession(context.Background(), "alice")
	ctx = leasehttp.WithSelector(ctx, map[string]string{"country": "FR"})
	for _, path := range []string{"/cart", "/admin", "/search"} {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://shop.test"+path, nil)
		resp, err := client.Do(req)
		if err != nil {
			log.Print(err)
			return
		}
		page, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		switch {
		case err != nil:
			log.Print(err)
		case leasehttp.VerdictOf(resp).Outcome == lease.Banned:
			fmt.Println(path, "matches the rule")
		case string(page) == "a puzzle":
			fmt.Println(path, "is reported:", leasehttp.ReportBlocked(resp))
		default:
			fmt.Println(path, "is", string(page))
		}
	}
	// Output:
	// /cart is a cart in FR
	// /admin matches the rule
	// /search is reported: <nil>
}
