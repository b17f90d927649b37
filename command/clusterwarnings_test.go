package command

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWarningIsPublishedWhileItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
		defer cancel()
		began := time.Now()
		warnings := func() []string {
			if minute := int(time.Since(began).Minutes()); 5 <= minute && minute < 70 {
				return []string{fmt.Sprint("minute ", minute)}
			}
			return nil
		}

		var got []string
		publishWarnings(ctx, warnings, func(w string) { got = append(got, w) })
		if want := []string{"minute 5", "minute 35", "minute 65"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
