// Command comparerelease runs the simulated crawls of internal/tests/yield with the last release and with the working tree, and fails if one
// has become clearly worse. It runs in the root of the repository:
//
//	make compare-release
//	go run ./hack/comparerelease -old HEAD -run 'haproxy|nginx' -sites 0
//	go run ./hack/comparerelease -old . -jitter 1    # must pass, because only random numbers differ
//
// Both sides get the simulator of the working tree, and so the same sites and seeds. A named crawl runs on three seeds, and a drawn site on
// one. One run proves little, so a crawl that looks worse gets further seeds. verdict.go has the margins, and accepted.txt the crawls that may
// be worse. For any other that is, it prints the decisions of the worst run. Results are kept in bin/compare-release, so no run is made twice.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
)

const acceptedFile = "hack/comparerelease/accepted.txt"

// options are the flags.
type options struct {
	old, current         string
	pattern              *regexp.Regexp
	sites, first, jitter int
	all                  bool
}

func main() {
	var o options
	flag.StringVar(&o.old, "old", "", "the `commit` to compare with; defaults to the last release in RELEASING.md")
	flag.StringVar(&o.current, "new", ".", "the `commit` to judge; . is the working tree")
	flag.Func("run", "a `regexp` that selects crawls by name", func(text string) (err error) {
		o.pattern, err = regexp.Compile(text)
		return err
	})
	flag.IntVar(&o.sites, "sites", 100, "the number of drawn sites")
	flag.IntVar(&o.first, "first", 1000, "the first drawn site")
	flag.IntVar(&o.jitter, "jitter", 0, "gives the new side other random numbers")
	flag.BoolVar(&o.all, "all", false, "prints the crawls that have not changed too")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := compare(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare-release:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context, o options) error {
	list, err := os.ReadFile(acceptedFile)
	if err != nil {
		return fmt.Errorf("run it in the root of the repository: %w", err)
	}
	accepted, err := parseAccepted(string(list))
	if err != nil {
		return fmt.Errorf("%s: %w", acceptedFile, err)
	}
	old, err := buildSimulator(ctx, o.old, 0)
	if err != nil {
		return err
	}
	current, err := buildSimulator(ctx, o.current, o.jitter)
	if err != nil {
		return err
	}
	names, err := current.names(ctx)
	if err != nil {
		return err
	}
	crawls := o.choose(names)
	if len(crawls) == 0 {
		return errors.New("no crawl matches -run")
	}
	if err := measureAll(ctx, crawls, old.run, current.run); err != nil {
		return err
	}
	explained := explain(ctx, os.Stdout, crawls, accepted, current.decisions)
	return errors.Join(explained, report(os.Stdout, withTotal(crawls), accepted, o.all))
}

// choose returns the named and the drawn crawls that the flags select.
func (o options) choose(names []string) (all []*crawl) {
	for _, name := range names {
		all = append(all, &crawl{name: name})
	}
	for i := range o.sites {
		all = append(all, &crawl{name: "site-" + strconv.Itoa(o.first+i), drawn: true})
	}
	return slices.DeleteFunc(all, func(c *crawl) bool { return o.pattern != nil && !o.pattern.MatchString(c.name) })
}

// measureAll measures one crawl on each core at a time, and stops at the first error.
func measureAll(ctx context.Context, crawls []*crawl, old, current runner) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var begun atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for n := int(begun.Add(1)); n <= len(crawls) && ctx.Err() == nil; n = int(begun.Add(1)) {
				if n%25 == 0 {
					fmt.Fprintf(os.Stderr, "crawl %d of %d\n", n, len(crawls))
				}
				if err := crawls[n-1].measure(ctx, old, current); err != nil {
					cancel(err)
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}
