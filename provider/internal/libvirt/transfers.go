package libvirt

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// transfers runs image transfers in the background.
type transfers struct {
	logger *slog.Logger
	begin  func(_ HostConfig, _ Image, room uint64) *transfer
	// wake signals that a transfer may be waiting to start.
	wake chan struct{}

	mu    sync.Mutex
	byKey map[transferKey]*job
}

type transferKey struct{ host, sum string }

type job struct {
	transfer *transfer
	running  bool
	ended    bool
	// err is the failure. It is returned at least once, and to every caller up to until.
	err      error
	reported bool
	until    time.Time
}

// maxFailureAge bounds how long a failure is cached. Waiting proxies poll more often, and a later caller may follow a repair.
const maxFailureAge = time.Minute

func newTransfers(logger *slog.Logger, begin func(HostConfig, Image, uint64) *transfer) *transfers {
	return &transfers{logger: logger, begin: begin, wake: make(chan struct{}, 1), byKey: map[transferKey]*job{}}
}

// request returns the progress of a transfer, and starts one if necessary. The caller needs room bytes free afterwards.
//
// A finished transfer is reported once more, because the caller listed the pool before it ended. A failure is returned to the first
// caller, and to all others for as long as the transfer took, up to maxFailureAge; so a hundred waiting proxies do not cause a hundred
// downloads. After that, or for a caller that needs less room, a new transfer starts.
func (t *transfers) request(h HostConfig, i Image, room uint64) (progress string, _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := transferKey{h.Name, i.SHA256}
	j, ok := t.byKey[key]
	if ok && j.ended {
		switch {
		case j.err == nil:
			delete(t.byKey, key)
			return j.transfer.progress(), nil
		case room >= j.transfer.room && (!j.reported || time.Now().Before(j.until)):
			j.reported = true
			return "", j.err
		}
		ok = false
	}
	if !ok {
		j = &job{transfer: t.begin(h, i, room)}
		t.byKey[key] = j
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
	return j.transfer.progress(), nil
}

// run runs the transfers that are asked for until ctx ends, and returns when all have ended.
func (t *transfers) run(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()
	for {
		for _, j := range t.waiting() {
			group.Go(func() { t.do(ctx, j) })
		}
		select {
		case <-t.wake:
		case <-ctx.Done():
			return
		}
	}
}

// waiting returns the transfers that have not started, and marks them as running.
func (t *transfers) waiting() []*job {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []*job
	for _, j := range t.byKey {
		if !j.running && !j.ended {
			j.running = true
			all = append(all, j)
		}
	}
	return all
}

func (t *transfers) do(ctx context.Context, j *job) {
	logger := t.logger.With("host", j.transfer.host.Name, "image", j.transfer.image.Name)
	logger.InfoContext(ctx, "image transfer begins")
	began := time.Now()
	err := j.transfer.run(ctx)
	now := time.Now()
	if err != nil {
		logger.WarnContext(ctx, "image transfer failed", "error", err)
	} else {
		logger.InfoContext(ctx, "image transfer ended")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	j.running, j.ended, j.err, j.until = false, true, err, now.Add(min(now.Sub(began), maxFailureAge))
}
