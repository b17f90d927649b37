// Command tlsclient fetches pages through a list of proxies, with the TLS and HTTP/2 fingerprint of [bogdanfinn/tls-client].
//
//	tlsclient [flags] URL...
//
// It prints a line for each page: status, URL, size, and the proxy that served it.
//
// [bogdanfinn/tls-client]: https://github.com/bogdanfinn/tls-client
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/proxyclient"
)

func main() {
	file := flag.String("proxies", "proxies.txt", "`file` with one proxy on each line")
	probeURL := flag.String("probe-url", "", "`URL` that must answer through each proxy")
	flag.Parse()
	list, err := os.ReadFile(*file)
	if err != nil {
		log.Fatal(err)
	}
	config := proxyclient.Config{
		Proxies:   strings.Fields(string(list)),
		ProbeURL:  *probeURL,
		Transport: leasehttp.Config{TLSTransport: chrome(nil).newTransport},
	}
	if err := run(context.Background(), config, flag.Args(), os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, config proxyclient.Config, pages []string, out io.Writer) error {
	client, err := proxyclient.New(ctx, config)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, page := range pages {
		if err := fetch(ctx, client.Client, page, out); err != nil {
			return err
		}
	}
	return nil
}

func fetch(ctx context.Context, client *http.Client, page string, out io.Writer) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	size, err := io.Copy(io.Discard, resp.Body)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, resp.StatusCode, page, size, leasehttp.Served(resp))
	return nil
}
