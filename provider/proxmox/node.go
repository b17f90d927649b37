package proxmox

import (
	"context"
	"net/url"
	"time"

	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// restartGap covers the times in which a restarting node answers and no task shows the restart: after stopall, and before startall,
// which the node's startall-onboot-delay postpones by up to five minutes.
const restartGap = 10 * time.Minute

// restarting reports whether a node is shutting down or starting. Its machines are stopped then, and it will start ours again.
func (c *client) restarting(ctx context.Context, node string) (bool, error) {
	var status struct{ Uptime int64 }
	switch err := c.get(ctx, route("nodes", node, "status"), nil, &status); {
	case backend.Reason(err) == backend.PermissionDenied: // Sys.Audit does not propagate, so the tasks are hidden too
		return false, nil
	case err != nil:
		return false, err
	case time.Duration(status.Uptime)*time.Second < restartGap:
		return true, nil
	}
	if active, err := c.recentTask(ctx, node, "startall", 0); active || err != nil {
		return active, err
	}
	return c.recentTask(ctx, node, "stopall", restartGap)
}

// recentTask reports whether a node's latest task of a type runs, or has ended within the given time.
func (c *client) recentTask(ctx context.Context, node, kind string, within time.Duration) (bool, error) {
	var tasks []struct{ EndTime int64 }
	err := c.get(ctx, route("nodes", node, "tasks"), url.Values{"typefilter": {kind}, "source": {"all"}, "limit": {"1"}}, &tasks)
	return len(tasks) > 0 && (tasks[0].EndTime == 0 || time.Since(time.Unix(tasks[0].EndTime, 0)) < within), err
}
