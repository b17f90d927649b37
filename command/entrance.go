package command

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"sync/atomic"

	"github.com/proxyfleet/fleet/command/internal/child"
	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/gateway"
)

// entrance is how the command of a run reaches the gateway.
type entrance struct {
	environment child.Environment
	roots       *child.Bundle // nil without inspection
	used        atomic.Bool   // a client has connected
}

// openEntrance fits the gateway to the command, and the environment to the gateway.
func (c *commandRun) openEntrance() error {
	config, inherited := &c.gateway.config, child.Environment(os.Environ())
	config.RelayBrowsers = true
	config.Drain = 0 // the command has ended by then
	for i, p := range config.Ports {
		config.Ports[i].Listener = watchedListener{p.Listener, &c.used}
	}
	if found := inherited.Exemptions(); len(found) > 0 {
		c.say(`ignoring %s, so that every request uses a proxy; to exempt hosts, run "-- env no_proxy=HOSTS COMMAND"`, strings.Join(found, " and "))
	}
	c.environment = c.withLogin(inherited, &config.Ports[0]).Set(c.apiServer.URL(), cli.ServerVariable)
	if len(config.Inspect) == 0 {
		return nil
	}
	return c.shareRoots(config)
}

// withLogin returns an environment with the URL of a port, and with the token if there is one.
func (c *commandRun) withLogin(e child.Environment, port *gateway.Port) child.Environment {
	proxy, user := url.URL{Scheme: "http", Host: port.Listener.Addr().String()}, c.options.user
	switch {
	case c.access.tokens != nil:
		token := c.access.tokens()[0].Reveal()
		proxy.User = url.UserPassword(cmp.Or(user, "proxyfleet"), token)
		e = e.Set(token, cli.TokenVariable)
	case user != "":
		proxy.User = url.UserPassword(user, "none") // some clients send no login without a password
		port.User = user                            // browsers send none at all
	}
	return e.WithProxy(proxy.String())
}

// shareRoots makes the command trust the gateway, and both trust the same sites: the gateway verifies the inspected ones, and the
// command those that are relayed.
func (c *commandRun) shareRoots(config *gateway.Config) error {
	roots, err := c.environment.Roots()
	if err != nil {
		c.say("warning: %v", err)
	}
	if file := c.options.gateway.inspect.siteCAFile; file != "" {
		if err := roots.AddPath(file); err != nil {
			return fmt.Errorf("--gateway-site-ca-file: %w", err)
		}
	}
	config.SiteRoots = roots.Pool()
	roots.Add([]byte(c.gateway.ca()))
	c.roots = roots
	return nil
}

// writeBundle gives the environment a temporary file with the roots, and returns its path. That is empty without inspection.
func (e *entrance) writeBundle() (path string, err error) {
	if e.roots == nil {
		return "", nil
	}
	if path, err = e.roots.WriteTemp(); err != nil {
		return "", fmt.Errorf("the CA bundle cannot be written: %w; set TMPDIR to a writable directory", err)
	}
	e.environment = e.environment.WithBundle(path)
	return path, nil
}

// watchedListener notes that it has accepted a connection.
type watchedListener struct {
	net.Listener
	used *atomic.Bool
}

func (l watchedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.used.Store(true)
	}
	return conn, err
}
