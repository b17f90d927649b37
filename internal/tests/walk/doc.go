// Package walk holds only tests: random walks that drive the reconciler through histories of edits, deletions, redeclared names,
// rotated and missing Secrets, provider faults, lost and late answers, reads that lag, crashes between any two effects, and
// several leaders with clocks that differ. After each step a judge that sees the true state looks for two instances of one proxy,
// instances without an owner, and unwanted deletions; at the end of each history, when all faults have stopped, everything must
// be as the specs ask for.
//
// Some histories have a second installation with the same fleet ID, or lose their state. The judge knows who has created each
// instance, whatever its marks say, and no other installation may delete it without an adoption.
//
// The walks are themselves tested: a naive state machine must fail, and so must the real one with any protection removed.
package walk
