package command

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlySlowStepsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		log := slog.New(slog.NewTextHandler(&text, nil))
		logIfSlow(log, "quick")()
		defer logIfSlow(log, "slow")()
		time.Sleep(slowStep)
		synctest.Wait()
		if got := text.String(); strings.Contains(got, "quick") || !strings.Contains(got, "slow") {
			t.Errorf("log: %s", got)
		}
	})
}
