package health

import "context"

// Prober makes probes. A probe is one attempt to use a proxy the way a crawler would; its deadline is the one of its
// context, which the engine sets to [Target.Timeout] from now.
type Prober interface {
	// Probe makes one probe of the target and returns what it found.
	//
	// One deadline covers resolving, connecting, handshakes, request and response. Probe must return as soon as the context ends.
	// It opens new connections and keeps none, because a reused tunnel would hide
	// that the proxy refuses new ones. It verifies TLS inside the tunnel, bounds what it reads, and sends no trace headers. The
	// result holds no credential and no text from a peer.
	//
	// If the target's URL is its ExitURL, Probe should set [Result.Exit]. Otherwise the engine knows no exits.
	//
	// Failing is a result, and a panic counts as one of [PartyConfig]. The engine counts every result except those of [PartyLocal],
	// which it logs, those of [PartyCanceled], with which a prober may omit a probe, and those of probes that it canceled itself.
	//
	// A call that outlasts its deadline by a second is overdue. The engine abandons it and counts a failure of [PartyConfig]. Until
	// it returns, the probes of that incarnation fail without a call. While 16 calls per worker are overdue, so do those of all
	// targets that are not healthy.
	//
	// Probe is called concurrently, but never twice for one key, except beside an overdue call for another incarnation.
	Probe(ctx context.Context, t Target) Result
}

// ProberFunc adapts a function to [Prober].
type ProberFunc func(context.Context, Target) Result

// Probe calls f.
func (f ProberFunc) Probe(ctx context.Context, t Target) Result { return f(ctx, t) }
