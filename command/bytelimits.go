package command

import (
	"errors"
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
