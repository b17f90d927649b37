package examplecloud

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"

	"github.com/proxyfleet/fleet/provider"
)

var _ provider.Checker = (*Provider)(nil)

// Check requests the first page of our instances from each zone, which needs the same permissions as List. Each zone is a target
// because zones fail independently. The requests run concurrently, so a zone that hangs does not delay the others.
func (p *Provider) Check(ctx context.Context) []provider.TargetStatus {
	verdicts := make([]provider.TargetStatus, len(p.Zones))
	var group sync.WaitGroup
	for i, zone := range p.Zones {
		group.Go(func() { verdicts[i] = p.checkZone(ctx, zone) })
	}
	group.Wait()
	return verdicts
}

func (p *Provider) checkZone(ctx context.Context, zone string) provider.TargetStatus {
	query := url.Values{"label": {"proxyfleet-fleet=" + p.fleet}}
	var page struct{ Instances []instance }
	err := p.call(ctx, "check", http.MethodGet, collection(zone)+"?"+query.Encode(), "", nil, &page)
	if err == nil {
		return provider.TargetStatus{Target: zone, Ready: true}
	}
	return provider.TargetStatus{Target: zone, Reason: reasonOf(ctx, err), Message: err.Error()}
}

// reasonOf returns a reason that is stable while the cause lasts. It uses the error's class, because the cloud's codes are
// arbitrary.
func reasonOf(ctx context.Context, err error) string {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return provider.Timeout
	}
	if answered(err, http.StatusTooManyRequests) {
		return "RateLimited"
	}
	reason := map[provider.Class]string{provider.ErrPermanent: "Refused", provider.ErrCanceled: "Canceled"}[provider.ClassOf(err)]
	return cmp.Or(reason, "Unavailable")
}
