package diagnosis

import (
	"strings"

	"github.com/proxyfleet/fleet/traffic"
)

// A remedy may end with one of these hints, which name commands that need a running server.
const (
	hintClear     = ` "proxyfleet cooldown clear" ends the cooldowns.`
	hintCooldowns = ` "proxyfleet get cooldowns" lists them.`
	hintPool      = ` "proxyfleet explain pool/NAME" shows what is blocking the pool, and for how long.`
	hintPools     = ` "proxyfleet get pools" shows the progress.`
	hintProxies   = ` "proxyfleet get proxies -o wide" shows the state and attributes of each proxy.`
	hintRules     = ` "proxyfleet get targets" shows the rule.`
)

// AfterShutdown returns a finding without the advice that needs a running server.
func AfterShutdown(f traffic.Finding) traffic.Finding {
	for _, hint := range []string{hintClear, hintCooldowns, hintPool, hintPools, hintProxies, hintRules} {
		f.Remedy = strings.TrimSuffix(f.Remedy, hint)
	}
	return f
}
