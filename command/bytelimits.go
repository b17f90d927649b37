package command

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/proxyfleet/fleet/manifest"
)

// addByteLimit takes a value of --byte-limit.
func (o *runOptions) addByteLimit(text string) error {
	limit, err := manifest.ParseByteLimit(text)
	if err != nil {
		return err
	}
	limits := &o.service.ByteLimits
	if slices.ContainsFunc(*limits, func(l manifest.ByteLimit) bool {
		return l.EffectiveName() == limit.EffectiveName() && l.Per == limit.Per
	}) {
		return errors.New("these proxies have a limit for this period already: remove one")
	}
	*limits = append(*limits, limit)
	return nil
}

// noCounts is the store of a run that has no file for the counts of byte limits. Its error closes their proxies, because a count in
// memory would start at zero in each run.
type noCounts struct{ cause error }

// AmendNote implements service.NoteStore.
func (n noCounts) AmendNote(context.Context, func(string) (string, error)) error {
	return fmt.Errorf("name a file for them by --leases: %w", n.cause)
}
