package command

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/service"
)

const (
	// pruneTimeout bounds the removal of outdated check results.
	pruneTimeout = 30 * time.Second
	// healthRefresh is how often the time of a probe is written to an unchanged status. Its age shows whether a fleet runs.
	healthRefresh = 10 * time.Minute
	// readyPoll is how often a new term asks whether its fleet has read the records.
	readyPoll = 200 * time.Millisecond
)

// term is the time for which a replica leads. Its service ends with it.
type term struct {
	replica *replica
	service *service.Service
	ending  chan struct{} // closed to end the requests that wait for the service
}

// lead runs one term, until ctx ends or the lease log is lost.
func (r *replica) lead(ctx context.Context) error {
	t := &term{replica: r, ending: make(chan struct{})}
	if r.engine == nil {
		log := r.receiveLeases(ctx)
		defer func() { r.handOverLeases(ctx, log, t.openLeases()) }()
		return t.runOver(ctx, log)
	}
	return r.engine.hold(ctx, func(log LeaseLog) error {
		err := t.runOver(ctx, log)
		if ctx.Err() != nil && errors.Is(err, log.Err()) {
			return nil // the next leader has taken the log
		}
		return err
	})
}

// inBackground calls run in a goroutine. stop ends its context and waits for it.
func inBackground(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// runOver runs a service over a lease log. A service that does not stop in time ends the process, so that it never runs beside
// that of the next term.
func (t *term) runOver(ctx context.Context, log lease.Log) (err error) {
	c := t.serviceConfig()
	c.Lease.Log = log
	if t.service, err = service.New(c); err != nil {
		return err
	}
	defer func() { t.replica.configuration = t.service.Configuration() }() // the next term begins with the latest targets
	return runWithShutdownTimeout(ctx, t.replica.options.shutdownTimeout, t.run)
}

func (t *term) serviceConfig() service.Config {
	c, cluster := t.replica.serviceConfig(&manifest.Set{Configuration: t.replica.configuration}), t.replica.cluster
	c.Fleet, c.Store, c.Checks.Sink = cluster.Fleet, cluster.Store, cluster.Checks
	c.Kubeconfig = cluster.Kubeconfig
	c.Pools, c.ProxySources = cluster.Pools, cluster.ProxySources
	if t.replica.engine == nil { // the leases are in memory, which a kill loses
		c.ByteCounts = cluster.Handover
	}
	c.Health.RefreshInterval = healthRefresh
	c.API = t.replica.apiConfig()
	c.API.Ending = t.ending
	c.GC.AllowRestricted = cluster.AllowRestrictedGC
	if cluster.Store.Restricted() && !cluster.AllowRestrictedGC {
		c.GC.OffReason = "--namespace shows the proxies of one namespace, and instances of the others would count as orphans; " +
			"set --gc-allow-namespaced if no other process keeps proxies under this fleet ID"
	}
	return c
}

// run runs the service, and closes it when all goroutines of the term have ended.
func (t *term) run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	var parts sync.WaitGroup
	parts.Go(func() { t.publish(ctx) })
	parts.Go(func() { t.pruneChecks(ctx) })
	parts.Go(func() { t.replica.cluster.Store.Repair(ctx) })
	err := t.service.Run(ctx)
	stop()
	parts.Wait()
	return errors.Join(err, t.service.Close())
}

// publish routes requests to the service, from when it has read the records until the term ends. In a shutdown it ends the
// waiting requests at once, and the service answers the others until they have drained.
func (t *term) publish(ctx context.Context) {
	defer close(t.ending)
	for t.service.Fleet().Ready(ctx) != nil {
		if !pause.For(ctx, readyPoll) {
			return
		}
	}
	r := t.replica
	r.setHandler(t.service.Handler())
	r.gatewayStore.lead(t.service)
	defer r.gatewayStore.follow()
	r.log.Info("leases are granted")
	select {
	case <-r.ending:
	case <-ctx.Done():
		r.setHandler(r.follower)
	}
}

// pruneChecks removes the results of providers that are no longer checked.
func (t *term) pruneChecks(ctx context.Context) {
	checks := t.replica.cluster.Checks
	if checks == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()
	if err := checks.Prune(ctx); err != nil && ctx.Err() == nil {
		t.replica.log.Warn("outdated results of provider checks could not be removed", "err", err)
	}
}

func (t *term) openLeases() (open int) {
	if t.service == nil {
		return 0
	}
	for _, n := range t.service.Fleet().Leases().Counts() {
		open += n
	}
	return open
}
