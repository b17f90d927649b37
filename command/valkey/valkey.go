// Package valkey lets the command run keep leases in Valkey or Redis. It is a package of its own so that only the programs that
// name it link the client.
package valkey

import (
	"context"
	"log/slog"
	"os"

	"github.com/proxyfleet/fleet/command"
	"github.com/proxyfleet/fleet/lease/valkeylog"
	"github.com/proxyfleet/fleet/secret"
)

// Engine is the value for [command.Program.LeaseEngine]. It accepts the URLs of [valkeylog.Config]. The password defaults to the
// value of PROXYFLEET_LEASES_PASSWORD.
func Engine(url string, log *slog.Logger) (command.LeaseStandby, error) {
	s, err := valkeylog.NewStandby(valkeylog.Config{URL: url, Password: secret.New(os.Getenv("PROXYFLEET_LEASES_PASSWORD")), Logger: log})
	if err != nil {
		return nil, err
	}
	return standby{s}, nil
}

type standby struct{ *valkeylog.Standby }

// Open returns the log as an interface.
func (s standby) Open(ctx context.Context) (command.LeaseLog, error) { return s.Standby.Open(ctx) }
