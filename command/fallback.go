package command

import (
	"slices"

	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

// fallbackLists are the flags for lists of fallback proxies.
type fallbackLists struct {
	lists    []string
	rotating bool
}

func (f *fallbackLists) addFlags(flags *pflag.FlagSet) {
	flags.StringArrayVar(&f.lists, "fallback-proxies", nil, "fallback proxy list `FILE` or URL, used when a site blocks all regular proxies; may be repeated")
	flags.BoolVar(&f.rotating, "fallback-proxies-rotating", false, "like --proxies-rotating, but only for the fallback proxies")
}

// validate checks the flags against the lists of ordinary proxies.
func (f *fallbackLists) validate(ordinary []string) error {
	switch {
	case f.rotating && len(f.lists) == 0:
		return cli.Usagef("--fallback-proxies-rotating needs --fallback-proxies FILE")
	case slices.ContainsFunc(f.lists, func(list string) bool { return slices.Contains(ordinary, list) }):
		return cli.Usagef("--proxies and --fallback-proxies name the same list: give it to only one of them")
	}
	return nil
}
