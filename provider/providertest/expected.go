package providertest

import (
	"fmt"
	"strings"

	"github.com/proxyfleet/fleet/provider"
)

// expected maps each name that may have an instance to whether it must have one.
type expected map[string]bool

// at calls do with the names that an ID contains.
func (c expected) at(ref provider.Ref, do func(name string)) {
	for name := range c {
		if strings.Contains(ref.ID, name) {
			do(name)
		}
	}
}

// allow notes that there may be an instance of a name.
func (c expected) allow(name string) {
	if _, known := c[name]; !known {
		c[name] = false
	}
}

// expect notes that there is an instance.
func (c expected) expect(ref provider.Ref) { c.at(ref, func(name string) { c[name] = true }) }

// mayVanish notes that an instance may go.
func (c expected) mayVanish(ref provider.Ref) { c.at(ref, func(name string) { c[name] = false }) }

// allMayVanish notes that all instances may go.
func (c expected) allMayVanish() {
	for name := range c {
		c[name] = false
	}
}

// forget notes that an instance is gone.
func (c expected) forget(ref provider.Ref) { c.at(ref, func(name string) { delete(c, name) }) }

// note changes the expected instances.
func (b *bench) note(change func(expected)) {
	b.counting.Lock()
	defer b.counting.Unlock()
	change(b.expected)
}

// wantCount waits until the backend has every required instance and no more than one per name.
func (b *bench) wantCount() {
	b.Helper()
	if b.Count == nil {
		return
	}
	least, most := 0, 0
	b.note(func(c expected) {
		for _, sure := range c {
			if most++; sure {
				least++
			}
		}
	})
	b.eventually("the backend has the instances that must be there and no others", func() error {
		if n := b.Count(b.TB); n < least || n > most {
			return fmt.Errorf("it has %d, want at least %d and at most %d", n, least, most)
		}
		return nil
	})
}
