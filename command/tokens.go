package command

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/secret"
)

// tokenMaxAge is how long tokens are used before their file is read again.
const tokenMaxAge = time.Second

// tokenFile follows a file of tokens. It compares content, because Kubernetes swaps a mounted Secret by a link.
type tokenFile struct {
	path string // "" for the environment
	log  *slog.Logger

	mu      sync.Mutex
	tokens  []secret.Text
	read    time.Time
	failing bool
}

// followTokens returns a function for the current tokens of a file or of the environment, or nil if there are none.
func followTokens(path string, log *slog.Logger) (func() []secret.Text, error) {
	tokens, err := cli.ReadTokens(path)
	if len(tokens) == 0 {
		return nil, err
	}
	return (&tokenFile{path: path, log: log, tokens: tokens}).current, nil
}

// current returns the last valid tokens. A file that is missing, empty or invalid neither opens the API nor locks clients out.
func (f *tokenFile) current() []secret.Text {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.path == "" || time.Since(f.read) < tokenMaxAge {
		return f.tokens
	}
	tokens, err := cli.ReadTokens(f.path)
	switch {
	case err != nil && !f.failing:
		f.log.Error("the token file changed and cannot be used: the last tokens stay in use", "err", err)
	case err == nil && !slices.EqualFunc(tokens, f.tokens, secret.Text.Equal):
		f.tokens = tokens
		f.log.Info("the token file changed and is in use", "file", f.path, "tokens", len(tokens))
	}
	f.read, f.failing = time.Now(), err != nil
	return f.tokens
}
