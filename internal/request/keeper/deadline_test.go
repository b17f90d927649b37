package keeper_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/request/keeper"
)

func TestDeadlineHoldsWheneverItIsFirstWaitedFor(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(parent, own context.CancelFunc)
		want error
	}{
		"by time":       {func(_, _ context.CancelFunc) { time.Sleep(time.Second) }, context.DeadlineExceeded},
		"by its parent": {func(parent, _ context.CancelFunc) { parent() }, context.Canceled},
		"by its caller": {func(_, own context.CancelFunc) { own() }, context.Canceled},
	} {
		for _, early := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				parent, cancelParent := context.WithCancel(t.Context())
				defer cancelParent()
				ctx, cancel := keeper.WithDeadline(parent, time.Now().Add(time.Second))
				defer cancel()
				if early {
					ctx.Done()
				}
				before := ctx.Err()
				c.end(cancelParent, cancel)
				synctest.Wait()
				if before != nil || !errors.Is(ctx.Err(), c.want) {
					t.Errorf("%s, early %v: %v and then %v, want nil and then %v", name, early, before, ctx.Err(), c.want)
				}
				<-ctx.Done()
			})
		}
	}
}
