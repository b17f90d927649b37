// Command embedded fetches pages through a fixed list of proxies: the lease store is in the process, and there is no fleet and no
// API.
//
//	embedded [-proxies FILE] PAGE…
//
// These proxies are not probed. One that fails gets no leases for a minute, as a minimal substitute for a
// health check.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/proxylist"
)

func main() {
	file := flag.String("proxies", "proxies.txt", "`file` with one proxy on each line, such as host:port:user:password")
	flag.Parse()
	list, err := os.ReadFile(*file)
	if err == nil {
		err = run(context.Background(), bytes.NewReader(list), flag.Args(), os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "embedded:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, proxies io.Reader, pages []string, out io.Writer) error {
	list, err := proxylist.Read(proxies, proxylist.Config{})
	if err != nil {
		return err
	}
	for _, warning := range list.Warnings {
		fmt.Fprintln(out, warning)
	}
	known := map[string]lease.Candidate{}
	var store *lease.Memory
	store, err = lease.NewMemory(lease.Config{
		Policy: lease.Spread{}, // one page after the other, each through the proxy that was idle longest
		Failed: func(key string) {
			away := known[key]
			away.Healthy = false
			store.Set(away)
			time.AfterFunc(time.Minute, func() { store.Set(known[key]) })
		},
	})
	if err != nil {
		return err
	}
	for _, entry := range list.Entries {
		entry.Name = fmt.Sprint("proxy-", len(known)+1)
		known[entry.Name] = lease.Candidate{Key: entry.Name, Endpoint: entry.Endpoint, MaxLeases: 10, Healthy: true}
	}
	for _, c := range known {
		store.Set(c)
	}
	transport, err := leasehttp.New(leasehttp.Config{Store: store, Timeout: 10 * time.Second})
	if err != nil {
		return err
	}
	defer transport.Close()
	client := &http.Client{Transport: transport}
	for _, page := range pages {
		if err := fetch(ctx, client, page, out); err != nil {
			fmt.Fprintln(out, err)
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
	fmt.Fprintf(out, "%s %s through %s\n", resp.Status, page, leasehttp.Served(resp))
	_, err = io.Copy(out, resp.Body)
	return err
}
