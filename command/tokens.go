package command

import (
	"log/slog"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/internal/file/follow"
	"github.com/proxyfleet/fleet/secret"
)

// tokenMaxAge is how long tokens are used before their file is read again.
const tokenMaxAge = time.Second

// followTokens follows the tokens of a file. One that turns missing, empty or invalid neither opens the API nor locks clients out.
func followTokens(path string, log *slog.Logger) (*follow.Value[[]secret.Text], error) {
	tokens, err := cli.ReadTokens(path)
	if err != nil {
		return nil, err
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
	}), nil
}
