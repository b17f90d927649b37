package remote

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/discovery/client"
)

// stateTimeout bounds the download of the state for a command that can do without it.
const stateTimeout = 30 * time.Second

// StateDownloader adds the flags of a client to cmd, and returns a function that writes the state file of the server they name.
func StateDownloader(cmd *cobra.Command) func(context.Context, io.Writer) error {
	var c connection
	c.addFlags(cmd)
	return func(ctx context.Context, w io.Writer) error {
		ctx, cancel := context.WithTimeout(ctx, stateTimeout)
		defer cancel()
		return c.call(func(server *client.Client) error { return server.Backup(ctx, w) })
	}
}
