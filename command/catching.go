package command

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"

	"github.com/proxyfleet/fleet/command/internal/catch"
	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/network/destination"
)

// catching is the part of a run with a command that --catch-direct adds.
type catching struct {
	catcher *catch.Catcher // nil without the flag
}

// openCatcher gives the gateway a port for the connections that the command makes without a proxy.
func (c *commandRun) openCatcher() error {
	if !c.options.catchDirect {
		return nil
	}
	direct, err := destination.ParseSet("--direct", c.options.direct)
	if err != nil {
		return err
	}
	c.catcher, err = catch.New(catch.Config{Direct: direct, Own: c.ownAddresses(), Warn: func(text string) { c.say("warning: %s", text) }})
	if err != nil {
		return c.cannotCatch(err)
	}
	config := &c.gateway.config
	config.Ports = append(config.Ports, gateway.Port{Listener: c.catcher, User: cmp.Or(c.options.user, "proxyfleet")})
	return nil
}

// ownAddresses returns those of the API and the gateway, which flags may have made public.
func (c *commandRun) ownAddresses() (own []netip.AddrPort) {
	add := func(hostPort string) {
		if a, err := netip.ParseAddrPort(hostPort); err == nil {
			own = append(own, a)
		}
	}
	if api, err := url.Parse(c.apiServer.URL()); err == nil {
		add(api.Host)
	}
	for _, p := range c.gateway.config.Ports {
		add(p.Listener.Addr().String())
	}
	return own
}

// whileCatching calls a function that runs the command in the same goroutine.
func (c *commandRun) whileCatching(run func() error) (err error) {
	if c.catcher == nil {
		return run()
	}
	if problem := c.catcher.Run(func() { err = run() }); problem != nil {
		return c.cannotCatch(problem)
	}
	return err
}

func (c *commandRun) cannotCatch(err error) error {
	return fmt.Errorf("--catch-direct cannot be enforced: %w\n%s was not started", err, c.options.command[0])
}

// printCaught adds a line to the closing table.
func (c *commandRun) printCaught() {
	if c.catcher == nil {
		return
	}
	if caught, refused := c.catcher.Counts(); refused > 0 {
		c.say("direct connections: %d caught, %d refused", caught, refused)
	} else {
		c.say("direct connections: %d caught", caught)
	}
}
