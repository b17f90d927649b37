// Command crawler leases a proxy with the client that oapi-codegen makes, fetches a page through it, and releases it.
//
//	crawler API TOKEN PAGE
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	fleet := must(NewClientWithResponses(os.Args[1], WithRequestEditorFn(func(_ context.Context, r *http.Request) error {
		r.Header.Set("Authorization", "Bearer "+os.Args[2])
		return nil
	})))
	printLeases := func() {
		list := must(fleet.ListLeasesWithResponse(ctx, &ListLeasesParams{Attributes: &Attribute{"attr.region": "eu"}}))
		fmt.Println("open leases:", len(list.JSON200.Leases))
	}

	request := LeaseRequest{Target: new("shop.test"), Selector: &map[string]string{"region": "eu"}, WaitSeconds: new(int64(60))}
	answer := must(fleet.AcquireLeaseWithResponse(ctx, request))
	lease := answer.JSON201
	if lease == nil {
		log.Fatalf("no lease: %s", answer.Body)
	}
	fmt.Printf("leased %s/%s\n", lease.Proxy.Namespace, lease.Proxy.Name)
	printLeases()

	through := &http.Transport{Proxy: http.ProxyURL(must(url.Parse(lease.Proxy.Url)))}
	page := must(through.RoundTrip(must(http.NewRequestWithContext(ctx, http.MethodGet, os.Args[3], nil))))
	fmt.Println("the site answers", page.StatusCode)

	must(fleet.ReleaseLeaseWithResponse(ctx, lease.LeaseID))
	printLeases()
	fmt.Println("renewal:", must(fleet.RenewLeaseWithResponse(ctx, lease.LeaseID, RenewRequest{})).JSON404.Error)
}
