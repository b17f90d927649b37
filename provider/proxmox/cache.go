package proxmox

import (
	"maps"
	"sync"
	"time"
)

// cache holds what the provider saw last. It saves requests, and never proves that a machine is gone.
type cache struct {
	mu      sync.Mutex
	client  *client // which read the list
	listed  time.Time
	entries map[vmid]entry
}

// entry is what is known of a VMID.
type entry struct {
	guest guest
	host  string    // the address of guest
	asked time.Time // when its agent was asked
	// task is a create of this process whose machine has not been seen yet, and planned are the marks that it will have.
	task    upid
	planned marks
}

// see records the current guest.
func (e *entry) see(g guest) {
	if g.Tags != e.guest.Tags || g.Status == stopped {
		e.host, e.asked = "", time.Time{}
	}
	if e.task != "" && g.marks() == e.planned {
		e.task, e.planned = "", marks{}
	}
	e.guest = g
}

func (c *cache) get(id vmid) entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries[id]
}

func (c *cache) update(id vmid, change func(*entry)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[id]
	change(&e)
	c.entries[id] = e
}

// store records a list, and drops the entries of other VMIDs. It keeps a create for an hour, for the cause of its failure.
func (c *cache) store(from *client, all []guest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.client, c.listed = from, time.Now()
	listed := make(map[vmid]bool, len(all))
	for _, g := range all {
		e := c.entries[g.VMID]
		e.see(g)
		c.entries[g.VMID], listed[g.VMID] = e, true
	}
	maps.DeleteFunc(c.entries, func(id vmid, e entry) bool { return !listed[id] && (e.task == "" || e.planned.age() > time.Hour) })
}

// recent returns the client of the last list, or nil if that is older than age.
func (c *cache) recent(age time.Duration) *client {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.listed) > age {
		return nil
	}
	return c.client
}
