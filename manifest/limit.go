package manifest

import (
	"errors"
	"fmt"
	"strings"

	"github.com/proxyfleet/fleet/proxy"
)

// fewDeletions is how many documents one edit may always delete.
const fewDeletions = 3

// group is a kind of proxy with a deletion limit of its own. Messages use its value.
type group string

const (
	managedGroup  group = "Managed"
	externalGroup group = "External"
	listedGroup   group = "listed"
)

func groupOf(d proxy.Declaration) group {
	switch {
	case d.Spec.Mode != proxy.External:
		return managedGroup
	case d.Annotations[proxy.ListedAnnotation] != "":
		return listedGroup
	}
	return externalGroup
}

// exceedsLimit reports whether a change of a group looks like an accident. Deleting a Managed proxy destroys an instance,
// so each deletion counts. Other proxies cost nothing to drop, so only their number does.
func (g group) exceedsLimit(before, after, deleted int) bool {
	switch g {
	case managedGroup:
		return deleted > fewDeletions && deleted*5 > before
	case externalGroup:
		return deleted > fewDeletions && after*2 < before
	default:
		return after*2 < before
	}
}

// checkDeletions returns an error for each group whose limit a plan exceeds, unless it deletes at most allow proxies.
func (p *plan) checkDeletions(allow int) error {
	total := len(p.remove) + len(p.pools.lost)
	if total <= allow {
		return nil
	}
	before, after, deleted := map[group]int{}, map[group]int{}, map[group][]string{}
	before[managedGroup], after[managedGroup], deleted[managedGroup] = p.pools.members, p.pools.members-len(p.pools.lost), p.pools.lost
	for _, k := range p.before.declared {
		if u, ok := p.set.unchanged[k]; ok {
			before[u.group()]++
			after[u.group()]++
			continue
		}
		g := p.before.records[k].group
		before[g]++
		if _, stays := p.set.Proxies[k]; !stays {
			deleted[g] = append(deleted[g], k.String())
		}
	}
	for _, d := range p.set.Proxies {
		after[groupOf(d)]++
	}
	// External proxies may move between documents and lists.
	gained := func(g group) int { return max(0, after[g]-before[g]) }
	after[externalGroup], after[listedGroup] = after[externalGroup]+gained(listedGroup), after[listedGroup]+gained(externalGroup)
	var problems []error
	for _, g := range []group{managedGroup, externalGroup, listedGroup} {
		if n := len(deleted[g]); g.exceedsLimit(before[g], after[g], n) {
			problems = append(problems, fmt.Errorf("%d of %d %s proxies would be deleted (such as %s), leaving %d, which looks like an accident: "+
				"put them back, or start again with --allow-delete %d (in Go, AllowDelete)",
				n, before[g], g, strings.Join(deleted[g][:min(n, fewDeletions)], ", "), after[g], total))
		}
	}
	return errors.Join(problems...)
}
