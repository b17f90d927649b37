package command

import (
	"context"

	"github.com/proxyfleet/fleet/lease/handover"
)

// maxHandover leaves room for metadata in an object of 1 MiB.
const maxHandover = 900 << 10

// receiveLeases returns a log with what the last leader has handed over. The log is empty after a crash or a failure.
func (r *replica) receiveLeases(ctx context.Context) (log *handover.Log) {
	message, err := r.cluster.Handover.Take(ctx)
	if err == nil {
		log, err = handover.Parse(message)
	}
	switch {
	case err != nil:
		r.log.Warn("leases cannot be received from an earlier leader", "err", err)
	case len(message) > 0:
		r.log.Info("received the leases and cooldowns of the earlier leader")
		return log
	}
	if r.cluster.Elector.Succeeds() {
		r.log.Warn("leases and cooldowns of the earlier leader are lost: holders find out at their next call")
	}
	return &handover.Log{}
}

// handOverLeases leaves the records of a term that has ended for the next leader, if the process is shutting down. A replica
// that has lost the election must end its term before the next one begins, so it does not wait for the API server.
func (r *replica) handOverLeases(ctx context.Context, log *handover.Log, open int) {
	select {
	case <-r.ending:
	default:
		r.log.Warn("the term has ended: its leases and cooldowns are lost", "leases", open)
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.options.shutdownTimeout/4)
	defer cancel()
	message, omitted := log.Seal(maxHandover)
	switch err := r.cluster.Handover.Put(ctx, message); {
	case err != nil:
		r.log.Warn("the term has ended: its leases and cooldowns are lost", "leases", open, "err", err)
	case omitted > 0:
		r.log.Warn("handed over only part of the leases and cooldowns: --leases with a URL keeps all", "leases", open, "omitted", omitted)
	default:
		r.log.Info("handed the leases and cooldowns over to the next leader", "leases", open)
	}
}
