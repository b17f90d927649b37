package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/proxyfleet/fleet/command/internal/smallfile"
	"github.com/proxyfleet/fleet/secret"
)

// TokenVariable is where the token comes from that no file holds.
const TokenVariable = "PROXYFLEET_TOKEN"

// ReadToken returns the token in a file or, without a path, in the environment; the zero value means none. An empty token is an
// error, so that a mistake does not leave the API open.
func ReadToken(path string) (secret.Text, error) {
	if path == "" {
		token, set := os.LookupEnv(TokenVariable)
		if set && token == "" {
			return secret.Text{}, fmt.Errorf("%s is set but empty: give it the token, or unset it for none", TokenVariable)
		}
		return parseToken(TokenVariable, token)
	}
	content, err := smallfile.Read(path)
	if err != nil {
		return secret.Text{}, fmt.Errorf("token file: %w", err)
	}
	token := strings.TrimSpace(string(content))
	if token == "" {
		return secret.Text{}, fmt.Errorf("token file %s is empty: put the token into it", path)
	}
	return parseToken("token file "+path, token)
}

// maxToken leaves room for the rest of a request's header.
const maxToken = 8 << 10

// parseToken refuses a token that a header cannot carry. The error names its origin.
func parseToken(origin, token string) (secret.Text, error) {
	switch {
	case len(token) > maxToken:
		return secret.Text{}, fmt.Errorf("%s holds more than the %d bytes that a token may have", origin, maxToken)
	case strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return secret.Text{}, fmt.Errorf("%s holds characters that a header cannot carry: use printable ASCII without blanks", origin)
	}
	return secret.New(token), nil
}
