package released

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// tryCommands calls each command with each of its flags. Variables of the environment stand before the arguments, as in a shell.
func (f *fleet) tryCommands(t *testing.T) {
	for _, row := range rows(t, "commands.txt") {
		code, rest := column(row)
		answer, line := column(rest)
		var env []string
		args := strings.Fields(f.with(t, line))
		for strings.Contains(strings.TrimLeft(args[0], "-"), "=") {
			env, args = append(env, args[0]), args[1:]
		}
		got := f.call(t, env, args)
		if strconv.Itoa(got.code) != code {
			t.Errorf("proxyfleet %s: the exit code is %d, and was %s in a release: accept the old command line, "+
				"as an alias where there is a better one. It says: %s", line, got.code, code, got.stderr)
		} else if err := f.checkAnswer(answer, []byte(got.stdout)); err != nil {
			t.Errorf("proxyfleet %s: a release printed %s: keep that as it was: %v", line, answer, err)
		}
	}
}

// tryColumns compares the header of each table with its released columns.
func (f *fleet) tryColumns(t *testing.T) {
	f.cooldown(t) // a table without rows has no header
	for _, row := range rows(t, "columns.txt") {
		line, want, _ := strings.Cut(row, "| ")
		got := f.call(t, nil, strings.Fields(f.with(t, line)))
		header, _, _ := strings.Cut(got.stdout, "\n")
		if !strings.HasPrefix(strings.Join(strings.Fields(header), " ")+" ", want+" ") {
			t.Errorf("proxyfleet %s: the header is %q, and began with %q in a release: put new columns last. %s", line, header, want, got.stderr)
		}
	}
}

// tryDocuments loads a document of each kind with all fields set.
func (f *fleet) tryDocuments(t *testing.T) {
	documents, err := filepath.Glob("testdata/documents/*.yaml")
	if err != nil || len(documents) == 0 {
		t.Fatalf("testdata/documents has no documents: %v", err)
	}
	for _, path := range documents {
		name, err := filepath.Rel("testdata", path)
		if err != nil {
			t.Fatal(err)
		}
		if got := f.call(t, nil, []string{"validate", "-f", f.copy(t, name)}); got.code != 0 {
			t.Errorf("%s was right for a release, and is refused: accept its fields, as aliases where there are better ones. "+
				"The program says: %s", path, got.stderr)
		}
	}
}
