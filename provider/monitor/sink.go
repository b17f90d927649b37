package monitor

import (
	"context"
	"log/slog"
	"time"
)

// Sink publishes results, for example as objects of a cluster.
type Sink interface {
	// Report receives one provider's result after each round of checks, one call at a time. It may be slow: checks go on, and it next
	// receives the newest result. It must return when ctx ends, after Config.Timeout. An error is logged and not retried.
	Report(ctx context.Context, r Result) error
}

// reporter passes the newest results to a sink.
type reporter struct {
	sink    Sink // may be nil
	timeout time.Duration
	log     *slog.Logger
	newest  chan []Result // of one
}

func newReporter(cfg Config) *reporter {
	return &reporter{sink: cfg.Sink, timeout: cfg.Timeout, log: cfg.Logger, newest: make(chan []Result, 1)}
}

// offer queues results for run, replacing any that still wait. Only one goroutine calls it.
func (r *reporter) offer(results []Result) {
	select {
	case <-r.newest:
	default:
	}
	r.newest <- results
}

// run reports queued results until ctx ends.
func (r *reporter) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case results := <-r.newest:
			r.report(ctx, results)
		}
	}
}

func (r *reporter) report(ctx context.Context, results []Result) {
	for _, result := range results {
		if r.sink == nil || ctx.Err() != nil {
			return
		}
		limited, cancel := context.WithTimeout(ctx, r.timeout)
		err := r.sink.Report(limited, result)
		cancel()
		if err != nil && ctx.Err() == nil {
			r.log.WarnContext(ctx, "result of provider checks not reported", "provider", result.Provider, "err", err)
		}
	}
}
