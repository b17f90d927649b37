package gcp

import (
	"context"
	"strings"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// Check lists one machine of the project, which tests the credentials, the API and the permission to list.
func (p *machines) Check(ctx context.Context) []provider.TargetStatus {
	status := provider.TargetStatus{Target: p.settings.Project, Ready: true}
	page, err := p.client.instancesPage(ctx, "", 1, "")
	if err != nil {
		return []provider.TargetStatus{backend.Status(ctx, status.Target, failure(ctx, "check", err))}
	}
	if missing := missingScopes(page); len(missing) > 0 {
		status.Details = map[string]string{"unreachable": strings.Join(missing, ", ")}
	}
	return []provider.TargetStatus{status}
}
