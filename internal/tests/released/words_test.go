package released

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	fleetpkg "github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/discovery"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/gc"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/traffic"
)

// tryWords looks for each word in the answers of the fleet, or among the constants of the packages that programs import.
func (f *fleet) tryWords(t *testing.T) {
	f.cooldown(t)
	poll.For(t, func() string { // the first check of a provider takes a moment
		sources, missing := map[string]map[string][]string{"answer": f.shown(t), "constant": constants()}, ""
		for _, row := range rows(t, "words.txt") {
			place, rest := column(row)
			word, source := column(rest)
			if found := sources[source][place]; !slices.Contains(found, word) {
				missing += fmt.Sprintf("\n%s was %s in a release, and no %s is: programs compare with this word, so keep it. There is %q",
					place, word, source, slices.Compact(slices.Sorted(slices.Values(found))))
			}
		}
		return missing
	})
}

// shown returns the texts in the answers of the fleet, by place.
func (f *fleet) shown(t *testing.T) map[string][]string {
	t.Helper()
	shown := map[string][]string{}
	for _, path := range []string{
		"/v1/proxies", "/v1/proxies/default/one/explain", "/v1/proxies/default/office/explain", "/v1/proxies/default/sick/explain",
		"/v1/providers", "/v1/gc/plan",
	} {
		_, body := f.ask(t, "GET", path, "")
		var answer any
		if err := json.Unmarshal(body, &answer); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		collect(shown, "", answer)
	}
	return shown
}

// collect adds the texts in an answer by the object or list that they are in and the name of their field, as in proxies.phase.
func collect(shown map[string][]string, in string, value any) {
	switch value := value.(type) {
	case []any:
		for _, one := range value {
			collect(shown, in, one)
		}
	case map[string]any:
		for name, one := range value {
			if text, ok := one.(string); ok {
				shown[in+"."+name] = append(shown[in+"."+name], text)
			}
			collect(shown, name, one)
		}
	}
}

func constants() map[string][]string {
	return map[string][]string{
		"proxies.phase": words(proxy.Provisioning, proxy.Probing, proxy.Replacing, proxy.Deleting),
		"conditions.reason": {
			fleetpkg.ReasonProvisioning, fleetpkg.ReasonReplacing, fleetpkg.ReasonDeleting, fleetpkg.ReasonTerminating,
			fleetpkg.ReasonStopped, fleetpkg.ReasonInstanceGone, fleetpkg.ReasonQuotaExceeded, fleetpkg.ReasonPermanentError,
			fleetpkg.ReasonProviderError, proxy.CloudInitError,
		},
		"conditions.status": words(proxy.Unknown),
		"observed.state":    append(words(provider.Provisioning, provider.Stopped, provider.Terminating), discovery.StateNotFound),
		"observed.reason": {
			provider.Timeout, provider.MissingField, provider.UnsupportedField, provider.NameTaken, provider.NotConfigured,
		},
		"probes.party": words(health.PartyConfig, health.PartyDial, health.PartyProxyTLS, health.PartyProxyRefusal,
			health.PartyProxyProtocol, health.PartyTLS, health.PartyTarget, health.PartyStatus, health.PartyTimeout, health.PartyLocal,
			health.PartyCanceled, health.PartyProxyTraffic),
		"diagnosis.state":  words(traffic.Working, traffic.Slowed, traffic.Failing, traffic.Unknown, traffic.Idle),
		"instances.action": {client.SweepDelete, client.SweepHold},
		"instances.reason": words(gc.Orphan, gc.Stray, gc.OtherFleet, gc.NoUID, gc.BeingDeleted, gc.NoInstanceYet, gc.Terminating,
			gc.NoIncarnation, gc.UnknownAge, gc.TooYoung),
	}
}

func words[T ~string](typed ...T) []string {
	plain := make([]string, len(typed))
	for i, word := range typed {
		plain[i] = string(word)
	}
	return plain
}
