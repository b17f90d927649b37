package command

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/double"
)

func TestTokenFileIsReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &double.Log{}
		path := filepath.Join(t.TempDir(), "token")
		written := os.WriteFile(path, []byte("alpha"), 0o600)
		current, err := followTokens(path, slog.New(slog.NewTextHandler(log, nil)))
		if err := errors.Join(written, err, os.Remove(path)); err != nil {
			t.Fatal(err)
		}
		if len(current.Get()) != 1 {
			t.Error("a missing file removed the token")
		}
		for _, step := range []struct{ content, want string }{
			{"alpha\r\n\n beta \n", "alpha beta"},
			{"", "alpha beta"},
			{"\n", "alpha beta"},
			{"gamma\nopen sesame\n", "alpha beta"},
			{strings.Repeat("gamma\n", 17), "alpha beta"},
			{"#new\ngamma", "alpha beta"},
			{"#alone", "#alone"},
			{"beta", "beta"},
		} {
			if err := os.WriteFile(path, []byte(step.content), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(tokenMaxAge)
			var got []string
			for _, token := range current.Get() {
				got = append(got, token.Reveal())
			}
			if strings.Join(got, " ") != step.want {
				t.Errorf("after %q the tokens are %q, want %s", step.content, got, step.want)
			}
		}
		if text := log.String(); strings.Count(text, "level=ERROR") != 5 || strings.Contains(text, "beta") {
			t.Errorf("want one error for each new cause, and no token:\n%s", text)
		}
	})
}
