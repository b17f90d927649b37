package command

import (
	"log/slog"
	"time"
)

// slowStep is how long a step of the start may take before it is logged. A quick start, or a refused one, stays short.
const slowStep = time.Second

// logIfSlow logs a step of the start, unless done is called within slowStep.
func logIfSlow(log *slog.Logger, step string, args ...any) (done func()) {
	timer := time.AfterFunc(slowStep, func() { log.Info("starting", append([]any{"step", step}, args...)...) })
	return func() { timer.Stop() }
}
