package remote

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet/command/internal/cli"
)

// namespace is the flag that says in which namespace a name is.
type namespace struct {
	name string
	flag *pflag.Flag
}

// defaultNamespace is that of a command without the flag.
func defaultNamespace() *namespace { return &namespace{name: "default", flag: &pflag.Flag{}} }

func (n *namespace) addFlag(flags *pflag.FlagSet) {
	flags.StringVarP(&n.name, "namespace", "n", "default", "`NAMESPACE` to use")
	n.flag = flags.Lookup("namespace")
}

// of returns the namespace and name of a proxy given as NAME or NAMESPACE/NAME.
func (n *namespace) of(called string) (string, string, error) {
	of, name, both := strings.Cut(called, "/")
	switch {
	case !both:
		return n.name, called, nil
	case n.flag.Changed && n.name != of:
		return "", "", cli.Usagef("%s is in namespace %s, and --namespace says %s", called, of, n.name)
	}
	return of, name, nil
}
