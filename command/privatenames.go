package command

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/proxyfleet/fleet/command/internal/child"
	"github.com/proxyfleet/fleet/internal/network/destination"
)

// maxPrivateNotices bounds the notices about private names that go through the proxies. The broken
// links of a broad crawl have many such names.
const maxPrivateNotices = 5

// privateNames keeps a command's requests to its own services, and their passwords, from the
// proxies. A run replaces no_proxy, so these requests reach the gateway. It is safe for concurrent use.
type privateNames struct {
	exempt []string // by the inherited no_proxy
	direct destination.Hosts
	say    func(format string, args ...any)

	mu              sync.Mutex
	refused, passed map[string]bool // the names that have had their notice
}

func newPrivateNames(inherited child.Environment, direct destination.Set, say func(format string, args ...any)) *privateNames {
	hosts, _ := destination.ParseHosts("", direct.Names) // the flags are valid
	return &privateNames{exempt: inherited.ExemptHosts(), direct: hosts, say: say, refused: map[string]bool{}, passed: map[string]bool{}}
}

// check refuses a private name that the inherited no_proxy lists. Other private names pass with a
// notice, because the proxies may be the way into a private network.
func (p *privateNames) check(name string) error {
	if !p.isPrivate(name) {
		return nil
	}

	if slices.Contains(p.exempt, name) {
		err := fmt.Errorf("%s is a private name in NO_PROXY, so its requests are refused and reach no proxy: %s", name, p.remedy(name))
		if p.add(p.refused, name, len(p.exempt)) {
			p.say("warning: %v; to use the proxies, remove it from NO_PROXY", err)
		}
		return err
	}

	if p.add(p.passed, name, maxPrivateNotices) {
		p.say("warning: requests to the private name %s go through the proxies: %s", name, p.remedy(name))
	}
	return nil
}

// isPrivate reports whether a canonical name is likely to be a service of the user, and no site.
func (p *privateNames) isPrivate(name string) bool {
	if name == "localhost" {
		return p.direct.Has(name) // or else --gateway-allow-destination has made it a site
	}
	return !strings.Contains(name, ".") || strings.HasSuffix(name, ".internal") || strings.HasSuffix(name, ".local")
}

func (p *privateNames) remedy(name string) string {
	if p.direct.Has(name) {
		return "the client ignores no_proxy, which --direct relies on, so exempt the host in the client's own settings"
	}
	return "if it is your own service, add --direct " + name
}

// add puts a name into a set, and reports whether it was new and the set had room for it.
func (p *privateNames) add(set map[string]bool, name string, limit int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if set[name] || len(set) >= limit {
		return false
	}
	set[name] = true
	return true
}
