package libvirt

import (
	"context"
	"log/slog"
	"time"
)

// logged returns a Watch that logs each finished call at level debug and calls next, which may be nil.
func logged(logger *slog.Logger, next Watch) Watch {
	return func(ctx context.Context, what Call) (context.Context, func(error)) {
		done := func(error) {}
		if next != nil {
			ctx, done = next(ctx, what)
		}
		began := time.Now()
		return ctx, func(err error) {
			done(err)
			if !logger.Enabled(ctx, slog.LevelDebug) {
				return
			}
			attributes := []slog.Attr{slog.String("rpc", what.RPC), slog.Duration("took", time.Since(began)), slog.String("host", what.Host)}
			for _, about := range [][2]string{{"domain", what.Domain}, {"pool", what.Pool}, {"volume", what.Volume}} {
				if about[1] != "" {
					attributes = append(attributes, slog.String(about[0], about[1]))
				}
			}
			if err != nil {
				attributes = append(attributes, slog.Any("error", err))
			}
			logger.LogAttrs(ctx, slog.LevelDebug, "libvirt was called", attributes...)
		}
	}
}
