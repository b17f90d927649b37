package discovery

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
)

const (
	// sweepTimeout bounds a plan or a sweep.
	sweepTimeout = 5 * time.Minute
	// answerTimeout is how long the answer may then take.
	answerTimeout = 30 * time.Second
	// maxSwept is how many instances of one provider a plan lists.
	maxSwept = 10_000
)

// ErrUnknownProvider means that no provider of that name is configured.
var ErrUnknownProvider = errors.New("no such provider")

// Sweeper deletes orphans: instances of this fleet without a record. The deletion limit stops all deletions at a provider with
// too many orphans until an operator allows them.
//
// All methods are safe for concurrent use. Sweeps run one at a time; a call waits until its context ends. Errors are only
// logged, unless stated otherwise.
type Sweeper interface {
	// Plan returns what a sweep would do now, and changes nothing.
	Plan(context.Context) (SweepPlan, error)
	// Sweep deletes orphans and returns the executed plan, including failed deletions. An error means that the sweep could not
	// run.
	Sweep(context.Context) (SweepPlan, error)
	// Allow lifts a provider's deletion limit for the next sweep only, if that deletes at most max instances; max is at least 1.
	// For an unknown provider it returns [ErrUnknownProvider] with the known names, and clients see that text.
	Allow(provider string, max int) error
}

// SweepPlan is what a sweep does or would do.
type SweepPlan struct {
	// At is when the instances were listed.
	At time.Time
	// Providers are sorted by name, and include those without instances.
	Providers []ProviderSweep
}

// ProviderSweep is the part of a plan that concerns one provider.
type ProviderSweep struct {
	// Provider is its name.
	Provider string
	// Err is why its instances could not be listed: nothing is deleted then. Its text is shown.
	Err error
	// Listed is how many instances it has.
	Listed int
	// Braked reports whether the deletion limit stops all deletions.
	Braked bool
	// Allowed is how many deletions an operator has allowed despite the limit.
	Allowed int
	// Instances are all that were listed.
	Instances []InstanceSweep
}

// SweepAction is what happens to an instance.
type SweepAction string

// The actions.
const (
	// SweepKeep keeps an instance that has or may have a record.
	SweepKeep SweepAction = wire.Keep
	// SweepDelete deletes an orphan.
	SweepDelete SweepAction = wire.Delete
	// SweepHold keeps an orphan because of the deletion limit.
	SweepHold SweepAction = wire.Hold
)

// InstanceSweep is the verdict on one instance.
type InstanceSweep struct {
	// ID is the provider's ID of the instance, and Incarnation the backend's.
	ID, Incarnation string
	// UID identifies the proxy for which the instance was created.
	UID string
	// Proxy is the namespace/name of the record that has this UID. Empty if none has.
	Proxy string
	// Created is the creation time, or zero if unknown.
	Created time.Time
	// Action is what happens to the instance, and Reason is a stable word that explains it.
	Action SweepAction
	Reason string
	// Err is why a deletion failed. Its text is shown.
	Err error
}

func (a *api) planSweep(w http.ResponseWriter, r *http.Request) error {
	plan := func(s Sweeper, ctx context.Context) (SweepPlan, error) {
		return withSlot(a.plans, w, r.WithContext(ctx), func() (SweepPlan, error) { return s.Plan(ctx) })
	}
	return a.sweepBy(w, r, plan,
		"no plan within "+sweepTimeout.String()+": a provider does not list its instances, and GET /v1/providers may say why")
}

func (a *api) sweep(w http.ResponseWriter, r *http.Request) error {
	return a.sweepBy(w, r, Sweeper.Sweep,
		"no end within "+sweepTimeout.String()+" of the sweep, or of one that it waited for: it was stopped; the log says what it deleted, and the next one goes on from there")
}

// sweepBy runs a plan or sweep with an extended deadline. It stops when the client disconnects, which is safe between any two
// deletions.
func (a *api) sweepBy(w http.ResponseWriter, r *http.Request, how func(Sweeper, context.Context) (SweepPlan, error), tooLong string) error {
	if a.Sweeper == nil {
		return errNoSweeper()
	}
	running, stop := a.whileRunning(r.Context())
	defer stop()
	ctx, cancel := context.WithTimeout(running, sweepTimeout)
	defer cancel()
	// An error means that the connection has no deadline to extend.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sweepTimeout + answerTimeout))
	plan, err := how(a.Sweeper, ctx)
	if err != nil && errors.Is(context.Cause(running), errEnding) {
		setRetryAfter(w, notReadyRetry)
		return errEnding
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &problem{http.StatusServiceUnavailable, wire.Timeout, tooLong}
	}
	if err != nil {
		return err
	}
	writeJSON(w, http.StatusOK, wire.SweepPlan{At: instant(plan.At), Providers: showEach(plan.Providers, showProviderSweep)})
	return nil
}

// errEnding is the error for a request that the closing of Config.Ending interrupts.
var errEnding error = &problem{http.StatusServiceUnavailable, wire.NotReady, "the server is shutting down or no longer leads: try again"}

// whileRunning returns a context that also ends when Config.Ending is closed, with the cause errEnding.
func (a *api) whileRunning(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-a.Ending:
			end(errEnding)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { end(nil) }
}

func errNoSweeper() error { return NotOffered("this fleet does not sweep here") }

// allowSweep lifts a provider's deletion limit once.
func (a *api) allowSweep(w http.ResponseWriter, r *http.Request) error {
	if a.Sweeper == nil {
		return errNoSweeper()
	}
	var body wire.AllowRequest
	if err := readBody(r, &body); err != nil {
		return err
	}
	if body.Provider == "" {
		return invalid("provider must name the provider whose deletion limit is to be lifted")
	}
	if body.Max < 1 {
		return invalid("max must be at least 1: how many instances may be deleted at most")
	}
	err := a.Sweeper.Allow(body.Provider, body.Max)
	if errors.Is(err, ErrUnknownProvider) {
		return &problem{http.StatusNotFound, wire.UnknownProvider, err.Error()}
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func showProviderSweep(p ProviderSweep) wire.ProviderSweep {
	instances, omitted := limitInstances(showEach(p.Instances, showInstanceSweep))
	return wire.ProviderSweep{
		Provider:  p.Provider,
		Error:     textOf(p.Err),
		Listed:    p.Listed,
		Braked:    p.Braked,
		Allowed:   p.Allowed,
		Instances: instances,
		Omitted:   omitted,
	}
}

// limitInstances returns at most maxSwept instances and counts the others. It omits kept instances first.
func limitInstances(all []wire.InstanceSweep) (listed []wire.InstanceSweep, omitted wire.SweepCounts) {
	if len(all) <= maxSwept {
		return all, omitted
	}
	order := []string{wire.Delete, wire.Hold, wire.Keep}
	slices.SortStableFunc(all, func(a, b wire.InstanceSweep) int {
		return slices.Index(order, a.Action) - slices.Index(order, b.Action)
	})
	for _, i := range all[maxSwept:] {
		omitted.Add(i)
	}
	return all[:maxSwept], omitted
}

func showInstanceSweep(i InstanceSweep) wire.InstanceSweep {
	return wire.InstanceSweep{
		ID:          i.ID,
		Incarnation: i.Incarnation,
		UID:         i.UID,
		Proxy:       i.Proxy,
		CreatedAt:   instant(i.Created),
		Action:      string(i.Action),
		Reason:      i.Reason,
		Error:       textOf(i.Err),
	}
}
