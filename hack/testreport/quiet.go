package main

import (
	"fmt"
	"io"
	"strings"
)

// quiet prints about what "go test" prints without -v.
type quiet struct {
	out     io.Writer
	running map[string][]event // by package
}

func (q quiet) add(e event) {
	switch {
	case e.Package == "": // a message of the compiler
		fmt.Fprint(q.out, e.Output)
	case e.Test != "" || e.Action == "output" || e.Action == "start":
		q.running[e.Package] = append(q.running[e.Package], e)
	case e.Action == "skip": // the package has no test files
		delete(q.running, e.Package)
	default:
		events := q.running[e.Package]
		delete(q.running, e.Package)
		if e.Action != "fail" {
			events = events[max(len(events)-1, 0):] // the line that begins with "ok"
		}
		q.print(events)
	}
}

// print leaves out the tests that have passed or were skipped. A test that crashes or times out has no result, and is printed.
func (q quiet) print(events []event) {
	open := map[string][]string{}
	var order []string
	for _, e := range events {
		switch {
		case e.Action == "run":
			order = append(order, e.Test)
		case e.Action == "fail":
			fmt.Fprint(q.out, strings.Join(open[e.Test], ""))
			delete(open, e.Test)
		case e.Action == "pass", e.Action == "skip":
			delete(open, e.Test)
		case !strings.HasPrefix(e.Output, "=== "):
			open[e.Test] = append(open[e.Test], e.Output)
		}
	}
	for _, test := range append(order, "") {
		fmt.Fprint(q.out, strings.Join(open[test], ""))
		delete(open, test)
	}
}
