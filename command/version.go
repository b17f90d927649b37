package command

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

// addVersion adds the command version and the flag --version.
func addVersion(root *cobra.Command) {
	root.Version = describeBuild()
	root.AddCommand(&cobra.Command{
		Use:   "version",
		Short: "Print the version, with its commit and date",
		Args:  cli.Args,
		Run:   func(cmd *cobra.Command, _ []string) { fmt.Fprintln(cmd.OutOrStdout(), "proxyfleet", root.Version) },
	})
}

func describeBuild() string {
	info := buildInfo()
	text := fmt.Sprintf("%s (%s %s/%s)", version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if commit := cmp.Or(releaseCommit, info["vcs.revision"]); commit != "" {
		text += fmt.Sprintf(" commit %s of %s", commit, cmp.Or(releaseDate, info["vcs.time"]))
	}
	return text
}

// version returns the module version of this build.
func version() string { return cmp.Or(releaseVersion, buildInfo()["version"], "unknown") }

// buildInfo returns the settings of this build, and the module's version under "version".
func buildInfo() map[string]string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	values := map[string]string{"version": info.Main.Version}
	for _, s := range info.Settings {
		values[s.Key] = s.Value
	}
	return values
}
