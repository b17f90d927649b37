package command

import (
	"log/slog"
	"sync"
	"time"
)

// slowStep is how long a step of the start may take before it is logged. A quick start, or a refused one, stays short.
const slowStep = time.Second

// logIfSlow logs a step of the start, unless done is called within slowStep. No line follows the return of done,
// so that the error of a step is the last one.
func logIfSlow(log *slog.Logger, step string, args ...any) (done func()) {
	var once sync.Once
	timer := time.AfterFunc(slowStep, func() {
		once.Do(func() { log.Info("starting", append([]any{"step", step}, args...)...) })
	})
	return func() {
		timer.Stop()
		once.Do(func() {}) // waits for a line that is being written
	}
}
