// Command api checks this tree against its releases, for hack/compat.sh. It reads types from source, because compiling each release
// would take minutes.
//
//	api diff FOLDER…   prints "NAME CHANGE" for each incompatible change from the release in a folder to the working directory
//	api check FILE…    checks the types of the packages that each overlay file names, with their tests
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) > 1 {
		switch args[0] {
		case "diff":
			return diff(ctx, newLoader(), os.Stdout, args[1:])
		case "check":
			return check(ctx, newLoader(), args[1:])
		}
	}
	return errors.New("usage: api diff FOLDER… | api check FILE…")
}

func diff(ctx context.Context, l *loader, out io.Writer, releases []string) error {
	current, err := exported(ctx, l, ".")
	if err != nil {
		return err
	}
	for _, dir := range releases {
		released, err := exported(ctx, l, dir)
		if err != nil {
			return err
		}
		for _, change := range apidiff.ModuleChanges(released, current).Changes {
			if !change.Compatible {
				fmt.Fprintln(out, filepath.Base(dir), change.Message)
			}
		}
	}
	return nil
}

// exported returns the packages of the module in a folder that are not internal.
func exported(ctx context.Context, l *loader, dir string) (*apidiff.Module, error) {
	all, err := l.load(ctx, dir, nil, "./...")
	if err != nil {
		return nil, err
	}
	m := &apidiff.Module{}
	for _, p := range all {
		if p.Module.Main && !slices.Contains(strings.Split(p.ImportPath, "/"), "internal") {
			m.Path, m.Packages = p.Module.Path, append(m.Packages, p.types)
		}
	}
	return m, nil
}

// overlay is an overlay file of the go command, with the packages to check.
type overlay struct {
	Replace  map[string]string
	Packages []string
}

func check(ctx context.Context, l *loader, files []string) error {
	var problems error
	for _, file := range files {
		var o overlay
		data, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(data, &o)
		}
		if err == nil {
			_, err = l.load(ctx, ".", o.Replace, append([]string{"-test", "-overlay", file}, o.Packages...)...)
		}
		if err != nil {
			problems = errors.Join(problems, fmt.Errorf("%s: %w", filepath.Base(file), err))
		}
	}
	return problems
}
