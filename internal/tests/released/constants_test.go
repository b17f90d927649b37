package released

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// TestReasons looks for the reasons of providers in the source, because most are unexported and appear only when a backend fails.
func TestReasons(t *testing.T) {
	known := map[string]map[string]bool{}
	for _, row := range rows(t, "reasons.txt") {
		folder, reason := column(row)
		if known[folder] == nil {
			known[folder] = constantsBelow(t, folder)
		}
		if !known[folder][reason] {
			t.Errorf("%s: no constant is %q: users of a release look for this reason of a provider. Keep the word", folder, reason)
		}
	}
}

// constantsBelow returns the values of all constants that are texts, in a folder of the module and those below it.
func constantsBelow(t *testing.T, folder string) map[string]bool {
	t.Helper()
	values := map[string]bool{}
	err := filepath.WalkDir(filepath.Join(root, folder), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path) // by this process, so that go test knows that it was read
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if d, ok := n.(*ast.GenDecl); ok && d.Tok == token.CONST {
				addTexts(values, d)
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func addTexts(values map[string]bool, constants ast.Node) {
	ast.Inspect(constants, func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			if text, err := strconv.Unquote(literal.Value); err == nil {
				values[text] = true
			}
		}
		return true
	})
}
