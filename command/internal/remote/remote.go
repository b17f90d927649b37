// Package remote has the client commands: those that call the HTTP API of a running server.
package remote

import "github.com/spf13/cobra"

// Commands returns the client commands.
func Commands() []*cobra.Command {
	return []*cobra.Command{newGet(), newExplain(), newLease(), newCooldown(), newDrain(), newRetry(), newSkipCleanup(), newGC(), newBackup(), newCA()}
}
