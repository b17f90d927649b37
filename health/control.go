package health

import "context"

// One failed probe ends the verdict of an earlier run. A short outage of the probe URL would then move
// all sticky sessions, so a control probe first asks for the URL through a proxy that has passed in this run.

// controlKind is what a target has in common with its control.
type controlKind struct {
	url      string
	fallback bool
}

func (t Target) controlKind() controlKind { return controlKind{t.urls()[0], t.Fallback} }

// controlRecalled returns the results that count for a probe. If a recalled proxy has failed and the
// control passes, it probes that proxy again, because an outage may have ended in between.
func (e *Engine) controlRecalled(ctx context.Context, p *probe, results []Result) []Result {
	failed := decisive(results)
	if failed.OK || !dependsOnURL(failed.Party) || failed.Party == PartyTimeout || ctx.Err() != nil {
		return results
	}
	control, ok := e.controlFor(p)
	if !ok {
		return results
	}

	controlled := e.probe(ctx, control)
	p.addExtraBytes(controlled)
	if r := decisive(controlled); !r.OK {
		p.urlFails = r.Party == failed.Party
		return results
	}

	p.addExtraBytes(results)
	return e.probe(ctx, p.target)
}

func (p *probe) addExtraBytes(results []Result) {
	for _, r := range results {
		p.extraBytes += r.Bytes
	}
}

// controlFor returns the control of a probe, if its proxy is recalled. The control gets the probe's key,
// because a [Prober] is never called concurrently for one key.
func (e *Engine) controlFor(p *probe) (control Target, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	other, ok := e.lookup(e.controls[p.target.controlKind()])
	if !ok || !p.entry.tally.recalled || other.tally.verdict != Healthy {
		return Target{}, false
	}
	control = other.target.unpack()
	control.Key = p.target.Key
	control.Incarnation = p.target.Incarnation
	return control, true
}

// noteControl precedes the count of a result. If the URL fails for the control too, the recalled
// proxy is treated like one that has passed at the start of this run.
func (e *Engine) noteControl(p *probe, r Result) {
	switch {
	case p.urlFails:
		p.entry.tally.recalled = false
	case r.OK && e.runs.Load() != nil:
		e.controls[p.target.controlKind()] = p.target.Key
	}
}
