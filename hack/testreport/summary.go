package main

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
)

var logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// summary has the results of tests and subtests over several runs. A test counts as skipped only if no run has executed it.
type summary map[name]result

type name struct{ pkg, test string }

type result struct {
	action  string
	message string // the last one, which for a skipped test is the reason
}

func (s summary) add(e event) {
	key := name{e.Package, e.Test}
	if e.Test == "" && (e.Action != "fail" || s.hasFailure(e.Package)) {
		return // a package counts only if it fails without a failed test, as when it does not compile
	}
	r := s[key]
	if match := logLine.FindStringSubmatch(e.Output); match != nil {
		r.message = match[1]
	}
	precedence := []string{"skip", "pass", "fail"}
	if slices.Index(precedence, e.Action) > slices.Index(precedence, r.action) {
		r.action = e.Action
	}
	s[key] = r
}

func (s summary) hasFailure(pkg string) bool {
	for key, r := range s {
		if key.pkg == pkg && r.action == "fail" {
			return true
		}
	}
	return false
}

func (s summary) print(out io.Writer) {
	actions := map[string]int{}
	reasons := map[string]int{}
	for _, r := range s {
		actions[r.action]++
		if r.action == "skip" {
			reasons[r.message]++
		}
	}
	if len(reasons) > 0 {
		fmt.Fprintln(out, "Skipped tests, by reason:")
	}
	for _, reason := range slices.Sorted(maps.Keys(reasons)) {
		fmt.Fprintf(out, "%9d  %s\n", reasons[reason], reason)
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", actions["pass"], actions["fail"], actions["skip"])
}
