package remote

import (
	"context"
	"io"
	"time"

	"github.com/proxyfleet/fleet/discovery/client"
)

// stateTimeout bounds the download of the state for a command that can do without it.
const stateTimeout = 30 * time.Second

// Backup writes the state file of the server.
func (s *Server) Backup(ctx context.Context, w io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	return s.flags.call(func(server *client.Client) error { return server.Backup(ctx, w) })
}
