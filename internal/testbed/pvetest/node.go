package pvetest

import "time"

// Reboot restarts a node. Each of its stages takes some steps, and the API answers in all but the third: the task stopall stops the
// machines, the other services stop, the node is down, the start of machines is delayed, and the task startall starts those with onboot.
func (c *Cluster) Reboot(node string, steps int) {
	setRunning := func(running bool) {
		for _, vm := range c.state.VMs {
			if vm.Node == node {
				vm.Running = running && vm.onBoot
			}
		}
	}
	c.With(func(*State) {
		t, began := c.begin(node, "stopall", ""), time.Now()
		endOf := func(stage int) time.Time { return began.Add(time.Duration(stage*steps) * c.state.Step) }
		setRunning(false)
		for i, end := range []func(){
			func() { t.exit, t.ended = "OK", endOf(1) },
			func() { c.state.Down[node] = true },
			func() { c.state.Down[node], c.booted[node] = false, endOf(3) },
			func() { t = c.begin(node, "startall", "") },
			func() { t.exit, t.ended = "OK", endOf(5); setRunning(true) },
		} {
			c.after((i+1)*steps, end)
		}
	})
}

func (c *Cluster) nodeStatus(r request) any {
	return object{"uptime": int64(time.Since(c.booted[r.node]).Seconds())}
}
