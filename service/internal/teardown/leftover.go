package teardown

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// undeleted returns the error for the records that are left, or nil.
func (t *Teardown) undeleted(left []*proxy.Proxy) error {
	var unknown, late []string
	for _, p := range left {
		c, _ := p.Status.Condition(proxy.Provisioned)
		name := p.Status.Instance.FullID()
		if p.Namespace != "" {
			name = fmt.Sprintf("%v, %s", p.Key, name)
		}
		if t.deletable(p) {
			late = append(late, fmt.Sprintf("%s: %s", name, cmp.Or(c.Message, "the provider has not finished")))
		} else {
			unknown = append(unknown, fmt.Sprintf("%s: no provider %q is configured", name, p.Status.Instance.Provider))
		}
	}
	return errors.Join(
		report("these instances may keep running, because their provider was renamed or removed", unknown,
			"their records stay in "+t.Records+": configure the provider under that name, and call Down again"),
		report(fmt.Sprintf("these instances may keep running, because their deletion was not confirmed within %v", t.Timeout), late,
			"remove the cause, and call Down again with the same Config"))
}

// leftovers returns the error for the instances of the fleet that are foreign or that none of the records names. It is nil if there
// is certainly none.
//
// It deletes a recorded instance that is still listed, as garbage collection would. Usually the list only lags, but Get does not show
// every half-created instance.
func (t *Teardown) leftovers(ctx context.Context, records []*proxy.Proxy) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var errs []error
	var foreign []string
	unrecorded := map[bool][]string{} // by whether they have an owner
	for _, l := range t.listAll(ctx) {
		if l.err != nil {
			errs = append(errs, fmt.Errorf("provider %q may have further instances; call Down again when it answers: %w", l.provider, l.err))
		}
		p := newRecorded(t.Fleet.Providers[l.provider], records)
		for _, in := range l.instances {
			switch line := fmt.Sprintf("%s, of provider %q", in.ID, l.provider); {
			case !t.Ledger.Ownership(l.provider).Owns(in):
				foreign = append(foreign, line)
			case !p.holds(in.Marks.UID, in): // also if it is Terminating, because it may only be stopping
				marked := in.Marks.Owner() != ""
				unrecorded[marked] = append(unrecorded[marked], line)
			case in.State != provider.Terminating && slices.ContainsFunc(p.records[in.Marks.UID], t.deletable):
				if err := p.Delete(ctx, refOf(in)); err != nil {
					errs = append(errs, fmt.Errorf("provider %q still lists %s: %w", l.provider, in.ID, err))
				}
			}
		}
	}
	const remedy = "if they are yours, call Down with the StateFile or Store that records them, or with Config.Adopt if that is gone for good; otherwise choose another Config.Fleet"
	running := fmt.Sprintf("these instances have the Config.Fleet %q, and keep running, because they", t.Fleet.Fleet)
	return errors.Join(errors.Join(errs...),
		report(running+" have another owner", foreign, remedy),
		report(running+" are not in "+t.Records, unrecorded[false], remedy),
		report(running+" are not in "+t.Records+", although they are marked with this fleet's owner", unrecorded[true],
			"this state is probably a backup or a standby's: call Down with the newest StateFile or Store, or with Config.Adopt if no server uses them"))
}

// report returns an error with a line for each instance, or nil if there is none.
func report(problem string, instances []string, remedy string) error {
	if len(instances) == 0 {
		return nil
	}
	return fmt.Errorf("%s:\n  %s\n%s", problem, strings.Join(instances, "\n  "), remedy)
}
