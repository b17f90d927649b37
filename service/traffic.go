package service

import (
	"context"

	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/traffic"
)

// Traffic returns the counts of all gateways and transports that lease from the service, directly or through its API.
func (s *Service) Traffic() *traffic.Ledger { return s.cfg.API.Traffic }

// AddTraffic implements [traffic.Sink].
func (l readyLeases) AddTraffic(ctx context.Context, b traffic.Batch) error {
	return l.service.Traffic().AddTraffic(ctx, b)
}

// probeRecorder also gives the bytes of probes to a ledger.
type probeRecorder struct {
	health.Recorder
	ledger *traffic.Ledger
}

func (p probeRecorder) Probed(key string, r health.Result) {
	p.ledger.AddProbe(r.Bytes)
	p.Recorder.Probed(key, r)
}
