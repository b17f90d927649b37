package ec2

import (
	"context"
	"errors"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// maxTurns bounds the used tokens that one Create passes.
const maxTurns = 16

// errSpent means that a token was used and has no instance.
var errSpent = errors.New("the client token is spent")

// Create returns the instance at the place of r, or launches one with the first token that is not spent. It ignores r.Token, which
// differs between intents.
func (p *machines) Create(ctx context.Context, r provider.Request) (in provider.Instance, err error) {
	if err := p.settings.validateRequest(r); err != nil {
		return in, backend.Finish(ctx, "create", err)
	}
	l := p.launches.begin(placeOf(r))
	if l == nil {
		return in, backend.Finish(ctx, "create", backend.Errorf(provider.ErrTransient, backend.Busy, "another create of %s is under way", r.Name))
	}
	defer func() { p.launches.end(placeOf(r), in.Incarnation != "") }()
	in, err = p.create(ctx, r, l)
	return in, backend.Finish(ctx, "create", err)
}

func (p *machines) create(ctx context.Context, r provider.Request, l *launch) (provider.Instance, error) {
	c, err := p.api.connect(ctx)
	if err != nil {
		return provider.Instance{}, err
	}
	unsettled := time.Now().Before(l.settles)
	all, err := c.at(ctx, placeOf(r))
	if err != nil {
		return provider.Instance{}, err
	}
	if in, err := p.existing(all, r); !errors.Is(err, errSpent) {
		return in, err
	}
	for _, m := range all {
		if m.turn >= l.turn {
			l.skipTo(m.turn + 1)
			l.settles, unsettled = time.Time{}, false
		}
	}
	if unsettled {
		return p.waiting(r, l), nil
	}
	input, err := p.settings.launchInput(ctx, c, r)
	if err != nil {
		return provider.Instance{}, err
	}
	for range maxTurns {
		if in, err := p.run(ctx, c, r, input, l); !errors.Is(err, errSpent) {
			return in, err
		}
		l.skipTo(l.turn + 1)
	}
	return p.waiting(r, l), nil
}

// existing returns the instance of r among all, NameTaken if there is only another owner's, and errSpent if all are gone.
func (p *machines) existing(all []machine, r provider.Request) (provider.Instance, error) {
	if live := p.live(all, placeOf(r), r.Marks.UID); len(live) > 0 {
		return p.instance(live[0]), nil
	}
	for _, m := range all {
		if !m.gone() {
			return provider.Instance{}, backend.Errorf(provider.ErrPermanent, provider.NameTaken, "%s has the name %s, but not this proxy's tags", m.id, r.Name)
		}
	}
	return provider.Instance{}, errSpent
}

// run sends the launch of the current turn. No error ends a turn unless EC2 calls its token used: the next process would find an
// unused one, and launch a second instance with it.
func (p *machines) run(ctx context.Context, c *client, r provider.Request, input *sdk.RunInstancesInput, l *launch) (provider.Instance, error) {
	input.ClientToken = new(placeOf(r).token(l.turn))
	out, err := c.runInstances(ctx, input)
	switch backend.Reason(err) {
	case tokenTerminated:
		return provider.Instance{}, errSpent
	case tokenMismatch:
		return p.mismatch(ctx, c, r, l)
	case rateLimited:
		return provider.Instance{}, err
	}
	l.refused, l.settles = errors.Is(err, provider.ErrQuotaExceeded), time.Time{}
	if err != nil {
		return provider.Instance{}, err
	}
	if len(out.Instances) != 1 {
		return provider.Instance{}, unexpected()
	}
	if len(out.Instances[0].Tags) == 0 { // the parameters matched, so it was launched with these
		out.Instances[0].Tags = tags(r)
	}
	return p.existing([]machine{machineOf(out.Instances[0])}, r)
}

// mismatch handles a token that was used with other parameters. Its instance may be too new to be listed, or too long gone. Only
// time tells these apart, and one wait serves for all old tokens that follow.
func (p *machines) mismatch(ctx context.Context, c *client, r provider.Request, l *launch) (provider.Instance, error) {
	all, err := c.describe(ctx, filter("client-token", placeOf(r).token(l.turn)), filter("availability-zone", r.Placement.Zone))
	if err != nil {
		return provider.Instance{}, err
	}
	if len(all) > 0 || l.refused || !l.settles.IsZero() {
		return p.existing(all, r)
	}
	l.settles = time.Now().Add(p.settings.delays.Settle)
	return p.waiting(r, l), nil
}

// waiting returns the answer that makes the fleet repeat the Create.
func (p *machines) waiting(r provider.Request, l *launch) provider.Instance {
	message := "looks for the instance of an earlier launch"
	if time.Now().Before(l.settles) {
		message += ", until " + l.settles.UTC().Format(time.RFC3339)
	}
	return provider.Instance{ID: p.api.account.Full(placeOf(r).id()), Marks: r.Marks, State: provider.Provisioning, Reason: backend.NotVisible, Message: message}
}
