package pod

import (
	"context"
	"log/slog"
)

// warning logs the failures of a repeated task, once for as long as their reason stays the same.
type warning struct {
	log    *slog.Logger
	effect string // what the failure means for operators
	reason string // of the last failure; "" after a success
}

func (w *warning) update(ctx context.Context, op string, err error) {
	if err == nil || ctx.Err() != nil {
		w.reason = ""
		return
	}
	if e := failure(ctx, op, err); e.Reason != w.reason {
		w.reason = e.Reason
		w.log.WarnContext(ctx, "background work of the provider fails", "effect", w.effect, "err", e)
	}
}
