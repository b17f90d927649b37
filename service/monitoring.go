package service

import (
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/traffic"
)

// Monitoring gives package leasehttp the defaults of its Recorder and TracerProvider.
func (l readyLeases) Monitoring() (traffic.Recorder, trace.TracerProvider) {
	s := l.service
	recorder, err := s.metrics.NewGateway()
	if err != nil {
		s.cfg.Logger.Warn("requests have no metrics", "err", err)
		return nil, s.cfg.TracerProvider
	}
	return recorder, s.cfg.TracerProvider
}

// observer returns the journal, joined with the observer of the configuration, if any.
func (s *Service) observer() lease.Observer {
	if s.cfg.Lease.Observer == nil {
		return &s.journal
	}
	return observers{&s.journal, s.cfg.Lease.Observer}
}

type observers struct{ own, user lease.Observer }

func (o observers) Granted(target string, c *lease.Candidate) {
	o.own.Granted(target, c)
	o.user.Granted(target, c)
}

func (o observers) Reported(c *lease.Candidate, r lease.Report, sent time.Time) {
	o.own.Reported(c, r, sent)
	o.user.Reported(c, r, sent)
}

func (o observers) Refused(r lease.Request, why lease.NoMatch) {
	o.own.Refused(r, why)
	o.user.Refused(r, why)
}

func (o observers) WaitBegan(target string, why lease.NoMatch) {
	o.own.WaitBegan(target, why)
	o.user.WaitBegan(target, why)
}

func (o observers) WaitEnded(target string) {
	o.own.WaitEnded(target)
	o.user.WaitEnded(target)
}
