// Command reference writes the generated regions of the files in docs/reference. It runs in the root of the module:
//
//	go run ./hack/reference [-check] PROGRAM
//
// PROGRAM is a build of cmd/proxyfleet. With -check no file changes, and a stale one is an error.
//
// A region lies between the comments "generated: KIND [ARGUMENT]" and "end of generated". The text around it is written by hand.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

const (
	folder      = "docs/reference"
	description = folder + "/openapi.yaml"
)

func main() {
	check := flag.Bool("check", false, "change no file, and fail if one is stale")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: reference [-check] PROGRAM")
		os.Exit(2)
	}
	if err := run(flag.Arg(0), *check); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(program string, check bool) error {
	files, err := filepath.Glob(folder + "/*.md")
	if err != nil {
		return err
	}
	var problems []error
	for _, name := range append(files, description) {
		if err := update(name, program, check); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(problems...)
}

var errStale = errors.New(`differs from its sources: run "make generate"`)

// update brings the regions of one file up to date.
func update(name, program string, check bool) error {
	old, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	text, err := newPage(program).fill(string(old))
	switch {
	case err != nil || text == string(old):
		return err
	case check:
		return errStale
	}
	return os.WriteFile(name, []byte(text), 0o644) //nolint:gosec // the manual is public
}
