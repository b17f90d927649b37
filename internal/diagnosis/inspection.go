package diagnosis

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/traffic"
)

// Inspected is what a site has answered to the requests that a gateway has inspected.
type Inspected struct {
	// Served reports whether it has served a page.
	Served bool
	// Until then, Refusals counts its refusals, and Addresses their proxies. Status is that of the latest.
	Refusals  int64
	Addresses int
	Status    int
}

func (in *Inspected) add(p *pair, o traffic.Observation) {
	switch {
	case !o.Inspected, in.Served, o.Status == http.StatusUnauthorized, o.Status >= http.StatusInternalServerError && isPassing(o):
	case !accepted(o):
		in.Refusals += o.Count
		in.Status = o.Status
		if !p.refusedInspected {
			p.refusedInspected = true
			in.Addresses++
		}
	case o.Status < http.StatusMultipleChoices || o.Status == http.StatusNotModified:
		*in = Inspected{Served: true}
	}
}

// withInspection names TLS inspection in the first finding, if the site has refused all addresses and never served a page under it.
// Its crawler may work without the gateway, and no other remedy would help.
func (f *Facts) withInspection(all []finding) []finding {
	in := f.Inspected
	if in.Served || in.Addresses < max(min(several, f.Used), 1) || f.Minute.lost()+f.Minute.Unserved+f.Minute.Pageless == 0 {
		return all
	}
	if len(all) == 0 || (all[0].Kind != kindClientRefused && all[0].Kind != kindAllRefused) {
		all = slices.Insert(all, 0, found(traffic.Failing, "inspection_refused", f.site()+" refuses all pages, possibly because of TLS inspection",
			fmt.Sprintf("It refused %s through %s, most recently with status %d, and has served no page under inspection.",
				count(in.Refusals, "attempt", "attempts"), count(in.Addresses, "proxy", "proxies"), in.Status), ""))
	}
	all[0].Remedy = adviseNoInspection(all[0].Remedy)
	if hosts := hostsOf(f.Target); hosts != "" {
		all[0].Flag = "--gateway-no-inspect " + shellWord(hosts)
	}
	return all
}

func adviseNoInspection(otherwise string) string {
	advice := "With TLS inspection the site sees the gateway's TLS fingerprint. If the crawler works without proxyfleet, exempt the site with --gateway-no-inspect."
	if otherwise == "" {
		return advice
	}
	return advice + " Otherwise: " + otherwise
}
