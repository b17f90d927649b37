package proxyclient_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/proxyfleet/fleet/proxyclient"
)

func Example() {
	// This server stands in for a proxy, and answers every request itself.
	standIn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "a page of ", r.Host) }))
	defer standIn.Close()

	client, err := proxyclient.New(context.Background(), proxyclient.Config{Proxies: []string{standIn.URL}, ProbeURL: "http://probe.test/"})
	if err != nil {
		log.Print(err)
		return
	}
	defer client.Close()

	resp, err := client.Get("http://shop.test/")
	if err != nil {
		log.Print(err)
		return
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	fmt.Println(string(page), err)
	// Output: a page of shop.test <nil>
}
