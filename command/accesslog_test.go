package command

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAccessLogBeginsANewLineInEachFileThatItOpens(t *testing.T) {
	f := &logFile{path: filepath.Join(t.TempDir(), "access.log")}
	defer f.replace(nil)
	for found, want := range map[string]string{"": "a\nb\n", "whole\n": "whole\na\nb\n", "whole\nhal": "whole\nhal\na\nb\n"} {
		replaceFile(t, f.path, found)
		opened := f.open()
		_, first := f.Write([]byte("a\n"))
		_, second := f.Write([]byte("b\n"))
		got, err := os.ReadFile(f.path)
		if err := errors.Join(opened, first, second, err); err != nil || string(got) != want {
			t.Errorf("after %q the file has %q, want %q; error: %v", found, got, want, err)
		}
	}
}

func TestPartOfALineIsTakenBackUnlessAnotherProcessHasAppended(t *testing.T) {
	for other, want := range map[string]string{"": "a\n", "c\n": "a\nbc\n"} {
		ours := &logFile{path: filepath.Join(t.TempDir(), "access.log")}
		theirs := &logFile{path: ours.path}
		opened := errors.Join(ours.open(), theirs.open())
		_, first := ours.Write([]byte("a\nb"))
		_, second := theirs.Write([]byte(other))
		taken := takeBack(ours.file, 1)
		got, err := os.ReadFile(ours.path)
		if err := errors.Join(opened, first, second, err, ours.file.Close(), theirs.file.Close()); err != nil || string(got) != want || taken != (other == "") {
			t.Errorf("with %q of another process the file has %q, want %q; taken back: %t; error: %v", other, got, want, taken, err)
		}
	}
}
