package health

import "context"

// ProbeOnce makes one probe of a target as [Engine.Run] would, and observes its exit if it has an ExitURL. [Result.Exit] has the
// form of [Snapshot.Exit]. The engine need not run, and keeps nothing of the probe. Calls may run concurrently.
func (e *Engine) ProbeOnce(ctx context.Context, t Target) Result {
	t = t.withDefaults()
	if err := t.Validate(); err != nil {
		return Result{Party: PartyConfig, Message: err.Error()}
	}
	r := decisive(e.probe(ctx, t))
	if seen := e.observe(ctx, &probe{target: t, exitDue: t.ExitURL != ""}, r); seen != nil {
		r.Exit = seen.address
	}
	return r
}
