package controller

import (
	"maps"
	"time"

	"github.com/proxyfleet/fleet/proxy"
)

// prunedRetry is how long a status that the API server has pruned counts as written. The CRDs may be upgraded meanwhile.
const prunedRetry = 5 * time.Minute

// prunedWrite is a write of a status that has lost fields, because the CRD is that of an earlier release.
type prunedWrite struct {
	version string // of the answer
	status  any    // as it was sent
	at      time.Time
}

// notePruned remembers that an object lacks part of the status that was just written.
func (o *owners) notePruned(w *wire, status any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.pruned, func(_ proxy.Key, p prunedWrite) bool { return time.Since(p.at) > prunedRetry })
	o.pruned[w.key()] = prunedWrite{w.ResourceVersion, status, time.Now()}
}

// prunedStatus returns the status whose recent write has left an object in this version, if that was pruned, or nil.
func (o *owners) prunedStatus(w *wire) any {
	o.mu.Lock()
	defer o.mu.Unlock()
	if p := o.pruned[w.key()]; p.version == w.ResourceVersion && time.Since(p.at) <= prunedRetry {
		return p.status
	}
	return nil
}
