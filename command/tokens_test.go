package command

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/secret"
)

func TestTokenFileIsReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &journal{}
		f := &tokenFile{path: filepath.Join(t.TempDir(), "token"), log: slog.New(slog.NewTextHandler(log, nil)), tokens: []secret.Text{secret.New("alpha")}}
		if len(f.current()) != 1 {
			t.Error("a missing file removed the token")
		}
		for _, step := range []struct{ content, want string }{
			{"alpha\r\n\n beta \n", "alpha beta"},
			{"", "alpha beta"},
			{"gamma\nopen sesame\n", "alpha beta"},
			{strings.Repeat("gamma\n", 17), "alpha beta"},
			{"#new\ngamma", "alpha beta"},
			{"#alone", "#alone"},
			{"beta", "beta"},
		} {
			if err := os.WriteFile(f.path, []byte(step.content), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(tokenMaxAge)
			var got []string
			for _, token := range f.current() {
				got = append(got, token.Reveal())
			}
			if strings.Join(got, " ") != step.want {
				t.Errorf("after %q the tokens are %q, want %s", step.content, got, step.want)
			}
		}
		if text := log.String(); strings.Count(text, "level=ERROR") != 2 || strings.Contains(text, "beta") {
			t.Errorf("want one error for each run of failures, and no token:\n%s", text)
		}
	})
}
