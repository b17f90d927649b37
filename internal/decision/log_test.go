package decision

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func recorder(l *Log, target string) Recorder { return Recorder{l, Subject{Target: target}} }

func TestLikeChangesOfAddressesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		r := recorder(&l, "shop")
		for i := range 1000 {
			r.ChangeAddress(fmt.Sprint("p", i), "in use", "backoff", Because("after %d pages", i))
		}
		r.ChangeAddress("p0", "in use", "backoff", Because("another reason"))
		r.Change("paused", "paused", Because("no change"))
		r.Change("resumed", "paused", Because("refusals"))
		r.Change("resumed", "paused", Because("refusals"))
		time.Sleep(mergeTime)
		r.ChangeAddress("p0", "in use", "backoff", Because("after %d pages", 1))
		var counts []int
		for _, record := range l.Of("shop") {
			counts = append(counts, record.Count)
		}
		if want := []int{1000, 1, 1, 1, 1}; !slices.Equal(counts, want) {
			t.Errorf("the records count %v changes, want %v", counts, want)
		}
	})
}

func TestLogIsBounded(t *testing.T) {
	var l Log
	const targets = 1000
	for target := range targets {
		for i := range 2 * maxOfTarget {
			recorder(&l, fmt.Sprint(target)).Change("", fmt.Sprint(i), Because("a reason"))
		}
	}
	total := 0
	for target := range targets {
		total += len(l.Of(fmt.Sprint(target)))
	}
	last := l.Of(fmt.Sprint(targets - 1))
	if total > maxRecords || len(last) != maxOfTarget || last[0].To != fmt.Sprint(maxOfTarget) {
		t.Errorf("%d records are kept, and of the last target %v", total, last)
	}
}

func TestSlowdownOutlastsLaterBackoffs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		r := recorder(&l, "shop")
		r.Change("full speed", "slowed", Because("a limit"))
		for range 10 * maxOfTarget {
			time.Sleep(mergeTime)
			r.ChangeAddress("p", "in use", "backoff", Because("a refusal"))
		}
		if all := l.Of("shop"); all[0].To != "slowed" || !all[len(all)-1].Time.Equal(time.Now()) {
			t.Errorf("the records are %v, want the slowdown and the latest backoff", all)
		}
	})
}

// lines is a writer that blocks until its line is taken.
type lines chan string

func (c lines) Write(p []byte) (int, error) {
	c <- string(p)
	return len(p), nil
}

func TestStuckLoggerHoldsNoCallerUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		out := make(lines)
		l.UseLogger(slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug})))
		r := recorder(&l, "shop")
		r.Change("", "first", Because("a reason"))
		time.Sleep(time.Hour)
		r.ChangeAddress("p", "", "second", Because("a reason"))
		began := time.Now()
		first := <-out
		synctest.Wait()
		go l.Flush()
		if second := <-out; !strings.Contains(first, "to=first") || !strings.Contains(second, "to=second") || time.Since(began) > 0 {
			t.Errorf("after %v the log has %q and %q", time.Since(began), first, second)
		}
	})
}
