package house

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// retired maps each word that code and documentation do not use to its replacement.
var retired = map[string]string{
	"census":   "count",
	"crew":     "service",
	"gist":     "summary",
	"lacks":    `"has no" or "is missing"`,
	"nobody":   `"no" and the component, as in "no client"`,
	"shelf":    "table",
	"somebody": "the component or role",
	"stir":     "rerank",
	"whoever":  "the component or role",
	"wish":     "desired state",
}

func TestRetiredWords(t *testing.T) {
	module, read := os.DirFS(root), 0
	err := fs.WalkDir(module, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "dist", "testdata"}, d.Name()):
			return fs.SkipDir
		case d.IsDir() || !isText(name) || name == "internal/house/retired_test.go":
			return nil
		}
		text, err := fs.ReadFile(module, name)
		read++
		for i, line := range strings.Split(string(text), "\n") {
			for _, word := range retiredIn(line) {
				t.Errorf("%s:%d: %q is retired: write %s", name, i+1, word, retired[word])
			}
		}
		return err
	})
	if err != nil || read < 100 {
		t.Fatalf("read %d files: %v", read, err)
	}
}

// isText reports whether a file holds code or documentation.
func isText(name string) bool {
	extensions := strings.Fields(".go .md .py .sh .yaml .yml .json .html .css .js .tpl .tmpl .txt")
	return slices.Contains(extensions, path.Ext(name)) || name == "Makefile" || name == "Dockerfile"
}

// wordPart matches a word of a sentence, or one part of a name in camel case.
var wordPart = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+\b`)

// retiredIn returns the retired words of a line.
func retiredIn(line string) []string {
	var found []string
	for _, word := range wordPart.FindAllString(line, -1) {
		if word = strings.ToLower(word); retired[word] != "" {
			found = append(found, word)
		}
	}
	return found
}

func TestRetiredIn(t *testing.T) {
	got := retiredIn("func newCrew(registry, http.NoBody) // Whoever has a shelf_life, or a WISH")
	if want := []string{"crew", "whoever", "shelf", "wish"}; !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
}
