package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// listed is a package as go list describes it.
type listed struct {
	ImportPath, Dir  string
	GoFiles, Imports []string
	ImportMap        map[string]string
	Module           struct {
		Path, GoVersion string
		Main            bool
	}

	types *types.Package
}

// key identifies the files of a package, and the checked packages that it imports.
func (p *listed) key(byPath map[string]*types.Package) string {
	key := fmt.Append(nil, p.ImportPath, p.GoFiles)
	for _, path := range p.Imports {
		key = fmt.Appendf(key, " %p", byPath[path])
	}
	return string(key)
}

// loader checks the types of packages. It checks the same files with the same imports only once, so releases share their dependencies.
type loader struct {
	positions *token.FileSet
	checked   map[string]*types.Package
}

func newLoader() *loader {
	return &loader{positions: token.NewFileSet(), checked: map[string]*types.Package{}}
}

// load returns the packages that some arguments of go list select in a folder, with their dependencies. replace has the files that
// stand in for others.
func (l *loader) load(ctx context.Context, dir string, replace map[string]string, args ...string) ([]*listed, error) {
	all, err := list(ctx, dir, args)
	if err != nil {
		return nil, err
	}
	byPath := map[string]*types.Package{}
	for _, p := range all { // each comes after its imports
		for i, name := range p.GoFiles {
			path := filepath.Join(p.Dir, name)
			p.GoFiles[i] = cmp.Or(replace[path], path)
		}
		key := p.key(byPath)
		if l.checked[key] == nil {
			if l.checked[key], err = l.check(p, imports{p.ImportMap, byPath}); err != nil {
				delete(l.checked, key)
				return nil, err
			}
		}
		p.types, byPath[p.ImportPath] = l.checked[key], l.checked[key]
	}
	return all, nil
}

// list runs go list. It leaves out the main packages that go test generates.
func list(ctx context.Context, dir string, args []string) (all []*listed, _ error) {
	cmd := exec.CommandContext(ctx, "go", append([]string{"list", "-deps", "-json=ImportPath,Dir,GoFiles,Imports,ImportMap,Module"}, args...)...)
	cmd.Dir, cmd.Stderr, cmd.Env = dir, os.Stderr, append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w", dir, err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := new(listed)
		if err := decoder.Decode(p); err != nil {
			return nil, err
		}
		if !strings.HasSuffix(p.ImportPath, ".test") {
			all = append(all, p)
		}
	}
	return all, nil
}

// check returns the types of a package. It skips the function bodies of other modules.
func (l *loader) check(p *listed, from types.Importer) (*types.Package, error) {
	if p.ImportPath == "unsafe" {
		return types.Unsafe, nil
	}
	var files []*ast.File
	for _, path := range p.GoFiles {
		file, err := parser.ParseFile(l.positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	var problems []error
	config := types.Config{
		Importer: from, IgnoreFuncBodies: !p.Module.Main, Sizes: types.SizesFor("gc", runtime.GOARCH),
		Error: func(err error) { problems = append(problems, err) },
	}
	if p.Module.Main {
		config.GoVersion = "go" + p.Module.GoVersion
	}
	path, _, _ := strings.Cut(p.ImportPath, " ") // the variant for a test has that test's name
	checked, _ := config.Check(path, l.positions, files, nil)
	return checked, errors.Join(problems...)
}

// imports are the checked packages, as one package names them.
type imports struct {
	renamed map[string]string
	byPath  map[string]*types.Package
}

func (i imports) Import(path string) (*types.Package, error) {
	if p := i.byPath[cmp.Or(i.renamed[path], path)]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("go list has not named %s", path)
}
