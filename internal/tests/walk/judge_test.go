package walk

import (
	"context"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// The findings of a history. Each deletion counts; the others count once per history.
const (
	doubled     = "doubled"     // two instances of one UID at a time
	orphaned    = "orphaned"    // an instance whose record is gone
	strayLive   = "strayLive"   // at the end an instance of a live UID that the spec does not name
	orphanDead  = "orphanDead"  // at the end an instance whose record is gone
	wrongSpec   = "wrongSpec"   // at the end an instance made from other inputs
	stuck       = "stuck"       // at the end not what the spec asks for
	modeChanged = "modeChanged" // an edit went through that must be refused
	tokenTwice  = "tokenTwice"  // one idempotency token for two intents: the provider makes nothing for the second
	needless    = "needless"    // deletion of an instance that was desired at the last version check
	raced       = "raced"       // deletion of an instance that became desired after that check; no flaw
	inherited   = "inherited"   // a proxy is Ready by the verdict on another instance
	crowded     = "crowded"     // more proxies out of service at once than the pace allows
	trespassed  = "trespassed"  // deletion of an instance of another installation
	unnoticed   = "unnoticed"   // at the end a running instance that is not in use, not collected and in no metric
	creates     = "creates"     // all instances made; no flaw
)

// tally counts what happened, by kind.
type tally map[string]int

func (t tally) add(u tally) {
	for kind, n := range u {
		t[kind] += n
	}
}

// flaws sums up the findings that are failures.
func (t tally) flaws() (n int) {
	for kind, count := range t {
		if kind != raced && kind != creates {
			n += count
		}
	}
	return n
}

// once records a finding at most once per history.
func (h *history) once(kind string) {
	if h.tally[kind] == 0 {
		h.count(kind)
	}
}

func (h *history) count(kind string) {
	h.tally[kind]++
	h.log("%s", kind)
}

// judge checks the invariants after each step.
func (h *history) judge() {
	owned := map[string]bool{}
	for _, k := range h.keys {
		if p := h.store.now(k); p != nil {
			owned[p.UID] = true
			h.served(k, p)
		}
	}
	if h.paced && len(h.out) > max(1, len(h.keys)/5) {
		h.once(crowded)
	}
	per := map[string]int{}
	for _, i := range h.world.insts {
		if i.creator != h.self || h.abandoned(i) {
			continue
		}
		if per[i.Marks.UID]++; per[i.Marks.UID] > 1 {
			h.once(doubled)
		}
		if !owned[i.Marks.UID] && i.State != provider.Terminating {
			h.once(orphaned)
		}
	}
}

// served notes that a proxy is in service.
func (h *history) served(k proxy.Key, p *proxy.Proxy) {
	if p.Status.Phase != proxy.Ready {
		return
	}
	h.serving[k] = true
	delete(h.out, k)
	if !h.world.probed[p.Status.Instance.Incarnation] {
		h.once(inherited)
	}
}

// abandoned reports whether an instance may be left behind, until a redeclared proxy adopts it.
func (h *history) abandoned(i *inst) bool {
	if !i.abandoned {
		return false
	}
	for _, k := range h.keys {
		if p := h.store.now(k); p != nil && !p.Deleting && p.Status.Instance.Incarnation == i.Incarnation {
			i.abandoned = false
			delete(h.world.skipped, i.Marks.UID)
			return false
		}
	}
	return true
}

// deleted judges a delete that takes effect. One that a lost state has sent cannot be held against the present records.
func (h *history) deleted(by *thread, i *inst) {
	switch {
	case !by.of.owns(i):
		h.count(trespassed)
	case by.of == h.self:
		h.killed(by, i)
	}
}

// kill judges a delete by the reconciler.
func (h *history) kill(by *thread, i *inst) {
	h.log("kill %s of %s", i.Incarnation, i.built)
	for _, k := range h.keys {
		p := h.store.now(k)
		if p == nil || p.UID != i.Marks.UID {
			continue
		}
		in, err := h.store.Memory.Inputs(context.Background(), p)
		if h.serving[k] {
			h.out[k], h.serving[k] = true, false
		}
		switch {
		case !h.keeps(p, in, err != nil, i):
		case by.known.record != nil && !h.keeps(by.known.record, by.known.inputs, by.known.failed, i):
			h.count(raced)
		default:
			h.count(needless)
		}
	}
}

// keeps reports whether an instance must stay: the spec asks for exactly this one, or for nothing that could be made, because a
// reference is unresolved or the edit is a typo.
func (h *history) keeps(p *proxy.Proxy, in proxy.Inputs, unresolved bool, i *inst) bool {
	if p.UID != i.Marks.UID || p.Deleting || p.Spec.Mode == proxy.External || i.State != provider.Running {
		return false
	}
	typo := p.Spec.Provider != "a" && p.Spec.Provider != "b" || p.Spec.Placement.Zone == ""
	return unresolved || typo || i.built == asksFor(p.Spec, in)
}

// verdict checks the final state.
func (h *history) verdict() {
	if h.shared() {
		h.audit()
	}

	good := map[proxy.Key]int{}
	for _, i := range h.world.insts {
		if !h.answersFor(i) || h.abandoned(i) {
			continue
		}
		k, p := h.owner(i)
		if p == nil {
			h.once(orphanDead)
			continue
		}
		in, _ := h.store.Memory.Inputs(context.Background(), p)
		switch {
		case p.Spec.Mode == proxy.External || i.prov != p.Spec.Provider || !i.has(p.Spec.Placement.Zone+"/"+provider.Name(fleetID, p.UID)):
			h.once(strayLive)
		case i.built != asksFor(p.Spec, in) || i.State != provider.Running:
			h.once(wrongSpec)
		default:
			good[k]++
		}
	}
	for _, k := range h.keys {
		p := h.store.now(k)
		if p == nil {
			continue
		}
		external := p.Spec.Mode == proxy.External
		there := external && p.Status.Phase == proxy.Probing && p.Status.Instance.Host == p.Spec.Endpoint.Host ||
			!external && p.Status.Phase == proxy.Ready && good[k] == 1
		if i := h.held(p); i != nil && !external && !h.self.owns(i) {
			in, _ := h.store.Memory.Inputs(context.Background(), p)
			there = h.copes(p, in, i)
		}
		if p.Deleting || !there {
			h.log("%s: %+v", k.Name, p.Status)
			h.once(stuck)
		}
	}
}

// owner is the record of an instance.
func (h *history) owner(i *inst) (proxy.Key, *proxy.Proxy) {
	for _, k := range h.keys {
		if p := h.store.now(k); p != nil && p.UID == i.Marks.UID {
			return k, p
		}
	}
	return proxy.Key{}, nil
}
