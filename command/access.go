package command

import (
	"log/slog"
	"net"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/secret"
)

// access defines which clients may use the API.
type access struct {
	tokens  func() []secret.Text // returns the current ones; nil if clients need none
	anyHost bool                 // clients on other machines may do everything without a token
}

// readAccess reads the tokens. Without one, it refuses an address beyond loopback unless --insecure-no-token is set.
func readAccess(o runOptions, log *slog.Logger) (access, error) {
	tokens, err := followTokens(o.tokenFile, log)
	if err != nil {
		return access{}, err
	}
	address, err := net.ResolveTCPAddr("tcp", o.listen)
	switch {
	case err != nil:
		return access{}, cli.Usagef("--listen %s: %v", o.listen, err)
	case tokens != nil || address.IP.IsLoopback():
		return access{tokens: tokens}, nil
	case o.insecureNoToken:
		return access{anyHost: true}, nil
	}
	return access{}, cli.Usagef("--listen %s lets other machines in, and there is no token: give one by --token-file or %s, "+
		"or set --insecure-no-token if any client may lease, read and change", o.listen, cli.TokenVariable)
}
