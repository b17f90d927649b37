package remote

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/proxyfleet/fleet/discovery/client"
)

// maxAlternatives is how many proxies the error about an ambiguous address names.
const maxAlternatives = 5

var errUnknownAddress = errors.New(`no proxy has that address; "proxyfleet get proxies -A -o wide" lists all`)

// shownAddress matches host:port as findings, the status page and check show it. The end of a name, in parentheses, tells proxies
// with one address apart.
var shownAddress = regexp.MustCompile(`^(?:\w+://)?(\S+:\d+)(?: ?\((\S+)\))?$`)

// findProxy is [namespace.find] for a caller without a client.
func (c *connection) findProxy(ctx context.Context, n *namespace, called string) (in, name string, err error) {
	fleet, err := c.dial()
	if err != nil {
		return "", "", err
	}
	in, name, err = n.find(ctx, fleet, called)
	return in, name, c.withRemedy(err)
}

// find returns the namespace and name of a proxy given as NAME, NAMESPACE/NAME or HOST:PORT. It asks the server only for an address,
// which it looks for in all namespaces unless the flag is set.
func (n *namespace) find(ctx context.Context, fleet *client.Client, called string) (in, name string, err error) {
	if !strings.Contains(called, ":") {
		return n.of(called)
	}
	shown := shownAddress.FindStringSubmatch(called)
	if shown == nil {
		return "", "", errUnknownAddress
	}
	var filter client.Filter
	if n.flag.Changed {
		filter.Namespace = n.name
	}
	proxies, err := fleet.ListProxies(ctx, filter)
	proxies = slices.DeleteFunc(proxies, func(p client.Proxy) bool {
		return !strings.EqualFold(address(p), shown[1]) || !strings.HasSuffix(p.Name, shown[2])
	})
	switch {
	case err != nil:
		return "", "", err
	case len(proxies) == 0:
		return "", "", errUnknownAddress // without the argument, which may hold a password
	case len(proxies) > 1:
		return "", "", ambiguous(proxies)
	}
	return proxies[0].Namespace, proxies[0].Name, nil
}

func ambiguous(proxies []client.Proxy) error {
	var names []string
	for _, p := range proxies[:min(len(proxies), maxAlternatives)] {
		names = append(names, p.Namespace+"/"+p.Name)
	}
	return fmt.Errorf("%d proxies have the address %s; use a name, such as %s", len(proxies), address(proxies[0]), strings.Join(names, " or "))
}

func isUnknownProxy(err error) bool {
	answer, ok := errors.AsType[*client.APIError](err)
	return errors.Is(err, errUnknownAddress) || (ok && answer.Code == "unknown_proxy")
}
