package cli

import (
	"fmt"
	"path"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// FlagGroup is a section of the help.
type FlagGroup struct {
	Title string
	// Names are the names of its flags, or patterns such as gateway-*, separated by blanks.
	Names string
}

// GroupFlags makes the help of a command list its flags in groups. A flag is in the first group that names it.
func GroupFlags(cmd *cobra.Command, groups ...FlagGroup) {
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		var text strings.Builder
		fmt.Fprintf(&text, "Usage:\n  %s\n\nExamples:\n%s\n", cmd.UseLine(), cmd.Example)
		listed := map[string]bool{}
		for _, g := range groups {
			if flags := g.take(cmd.Flags(), listed); flags.HasAvailableFlags() {
				fmt.Fprintf(&text, "\n%s:\n%s", g.Title, flags.FlagUsages())
			}
		}
		_, err := fmt.Fprint(cmd.OutOrStderr(), text.String())
		return err
	})
}

// take returns the flags of the group that are not listed yet, and marks them.
func (g FlagGroup) take(all *pflag.FlagSet, listed map[string]bool) *pflag.FlagSet {
	var flags pflag.FlagSet
	for pattern := range strings.FieldsSeq(g.Names) {
		all.VisitAll(func(f *pflag.Flag) {
			if match, _ := path.Match(pattern, f.Name); match && !listed[f.Name] {
				listed[f.Name] = true
				flags.AddFlag(f)
			}
		})
	}
	return &flags
}
