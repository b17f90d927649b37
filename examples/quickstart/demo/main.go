// Command demo crawls the shop of the quickstart twice with one crawler: by round-robin, and through the fleet. It prints both results.
//
//	demo PROXY...
//
// The arguments are the addresses of the fleet's proxies. The two crawls run concurrently, and each has its own copy of the shop.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/proxyfleet/fleet/discovery/client"
)

// These are the addresses and the login of run.sh and its manifests.
const (
	site, gateway, server = "http://127.0.0.1:28480", "127.0.0.1:8888", "http://127.0.0.1:8090"
	user, password        = "crawler", "open sesame"
)

// target is the name of the shop on the status page.
const target = "demo-shop"

// patience ends both crawls if something hangs. They take under half a minute, and a busy machine must not cut them short.
const patience = 5 * time.Minute

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "\ndemo:", err)
		os.Exit(1)
	}
}

func run(addresses []string) error {
	if len(addresses) == 0 {
		return errors.New("name the addresses of the proxies: demo PROXY [PROXY...]")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var proxies []*url.URL
	for _, address := range addresses {
		proxies = append(proxies, &url.URL{Scheme: "http", Host: address, User: url.UserPassword(user, password)})
	}
	plain := newCrawl(site+"/shop/round-robin", proxies...)
	ours := newCrawl(site+"/shop/fleet", &url.URL{Scheme: "http", Host: gateway, User: url.UserPassword("target="+target, "any")})

	fmt.Printf("\nThe site allows each address a page every 0.5 s, and bans it after 30 refusals.\n"+
		"One crawler fetches %d pages with %d workers and %d proxies, in two ways.\n\n", pages, workers, len(proxies))
	runBoth(ctx, plain, ours)
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	pace, err := learnedPace(ctx)
	if err := errors.Join(err, plain.readCounts(ctx), ours.readCounts(ctx)); err != nil {
		return err
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "\n\tround-robin\tproxyfleet\t\n")
	fmt.Fprintf(table, "pages\t%d\t%d\t\n", plain.got.Load(), ours.got.Load())
	fmt.Fprintf(table, "refusals\t%d\t%d\t\n", plain.refusals, ours.refusals)
	fmt.Fprintf(table, "lost pages\t%d\t%d\t\n", plain.lost.Load(), ours.lost.Load())
	fmt.Fprintf(table, "banned addresses\t%d\t%d\t\n", plain.banned, ours.banned)
	fmt.Fprintf(table, "learned pace\t-\t%s\t\n", pace)
	return table.Flush()
}

// runBoth runs two crawls to their end, and prints their progress.
func runBoth(ctx context.Context, plain, ours *crawl) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var crawls sync.WaitGroup
	crawls.Go(func() { plain.run(ctx) })
	crawls.Go(func() { ours.run(ctx) })
	done := make(chan struct{})
	go func() {
		crawls.Wait()
		close(done)
	}()
	began, ticker := time.Now(), time.NewTicker(4*time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			fmt.Printf("  %2.0f s   round-robin: %v   proxyfleet: %v\n", time.Since(began).Seconds(), plain, ours)
		case <-done:
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				fmt.Printf("  The crawls were stopped after %v, before they had asked for all pages.\n", patience)
			}
			return
		}
	}
}

// learnedPace returns the time between two requests of one address, as the fleet has it now.
func learnedPace(ctx context.Context) (string, error) {
	api, err := client.New(client.Config{BaseURL: server})
	if err != nil {
		return "", err
	}
	defer api.Close()
	list, err := api.ListTargets(ctx)
	for _, t := range list.Targets {
		if t.Name == target && t.Learned != nil {
			return fmt.Sprintf("%.2f s", t.Learned.IntervalSeconds), nil
		}
	}
	return "none", err
}
