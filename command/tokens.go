package command

import (
	"log/slog"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/internal/follow"
	"github.com/proxyfleet/fleet/secret"
)

// tokenMaxAge is how long tokens are used before their file is read again.
const tokenMaxAge = time.Second

// followTokens returns a function for the current tokens of a file or of the environment, or nil if there are none. A file that
// turns missing, empty or invalid neither opens the API nor locks clients out.
func followTokens(path string, log *slog.Logger) (func() []secret.Text, error) {
	tokens, err := cli.ReadTokens(path)
	switch {
	case len(tokens) == 0:
		return nil, err
	case path == "":
		return func() []secret.Text { return tokens }, nil
	}
	return follow.New(tokens, follow.Config[[]secret.Text]{
		Read:   func() ([]secret.Text, error) { return cli.ReadTokens(path) },
		Equal:  func(a, b []secret.Text) bool { return slices.EqualFunc(a, b, secret.Text.Equal) },
		MaxAge: tokenMaxAge,
		Changed: func(now []secret.Text) {
			log.Info("the token file changed and is in use", "file", path, "tokens", len(now))
		},
		Failed: func(err error) {
			log.Error("the token file changed and cannot be used: the last tokens stay in use", "err", err)
		},
	}).Get, nil
}
