// Package pause waits in a way that a context can end.
package pause

import (
	"context"
	"time"
)

// For waits until d has passed or ctx has ended, and reports whether ctx is still running.
func For(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
	return ctx.Err() == nil
}
