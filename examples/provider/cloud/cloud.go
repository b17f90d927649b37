// Package cloud is a small cloud: the backend of the provider tutorial and of crash tests.
//
// Its instances are detached tinyproxy processes that outlive both the fleet and the cloud. Like real clouds, its REST API has
// zones, labels, pages, unique names, numeric IDs that are never reused, idempotency keys and operations. Its admin API injects
// scripted or random faults and lists all past instances, so that a test can prove that none was duplicated. The README beside
// this folder lists both APIs.
//
// It is safe to run on any machine: the proxies listen on 127.0.0.1, take clients from there, and relay to loopback only. It
// needs Linux because it finds its processes again in /proc.
package cloud

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// Config configures a cloud. Only Dir is required.
type Config struct {
	// Dir holds the state of the cloud and the files of its instances. It is created if missing, readable only by its owner. One
	// cloud at a time may use it; the next adopts the running instances.
	Dir string
	// Zones are the names of the zones. Defaults to a and b.
	Zones []string
	// Boot is how long an instance is provisioning. Defaults to 100 ms.
	Boot time.Duration
	// Stop is how long an instance is stopping. Its process is killed at the beginning. Defaults to 100 ms.
	Stop time.Duration
	// PageSize is how many instances a list answers at once. Defaults to 50.
	PageSize int
	// Conditions are the initial conditions. Defaults to no faults, lag or limit.
	Conditions Conditions
	// Log gets the events of the cloud. Defaults to none.
	Log *slog.Logger
}

func (c Config) withDefaults() Config {
	if len(c.Zones) == 0 {
		c.Zones = []string{"a", "b"}
	}
	c.Boot = cmp.Or(c.Boot, 100*time.Millisecond)
	c.Stop = cmp.Or(c.Stop, 100*time.Millisecond)
	c.PageSize = cmp.Or(c.PageSize, 50)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

func (c Config) validate() error {
	var problems []error
	if c.Dir == "" {
		problems = append(problems, errors.New("dir is required"))
	}
	if c.Boot < 0 || c.Stop < 0 {
		problems = append(problems, errors.New("boot and stop must not be negative"))
	}
	if c.PageSize < 0 {
		problems = append(problems, errors.New("page size must not be negative"))
	}
	for _, zone := range c.Zones {
		if !word.MatchString(zone) {
			problems = append(problems, fmt.Errorf("zone %q must match %s", zone, word))
		}
	}
	return errors.Join(append(problems, c.Conditions.validate())...)
}

// errClosed is the error of calls after Close.
var errClosed = &apiError{Status: 503, Code: "unavailable", Message: "the cloud is closed"}

// Cloud is an [http.Handler] for both of its APIs. All methods may be called concurrently.
type Cloud struct {
	config    Config
	tinyproxy string
	lock      *os.File
	mux       http.Handler
	closed    chan struct{}

	mu        sync.Mutex
	state     state
	processes map[int64]*process // those that run, by the id of the instance
	nextPort  int
	injector  injector
}

// Open loads the directory and adopts its running instances, or starts an empty cloud there.
func Open(config Config) (*Cloud, error) {
	config = config.withDefaults()
	if err := config.validate(); err != nil {
		return nil, fmt.Errorf("example cloud: %w", err)
	}
	c := &Cloud{config: config, closed: make(chan struct{}), nextPort: firstPort + rand.IntN(portCount)}
	c.injector.set(config.Conditions)
	c.mux = c.routes()
	if err := c.open(); err != nil {
		return nil, fmt.Errorf("example cloud: %w", err)
	}
	return c, nil
}

func (c *Cloud) open() (err error) {
	if c.config.Dir, err = filepath.Abs(c.config.Dir); err != nil {
		return err
	}
	if c.tinyproxy, err = findTinyproxy(); err != nil {
		return err
	}
	if err := os.MkdirAll(c.config.Dir, 0o700); err != nil {
		return err
	}
	if c.lock, err = lockDir(c.config.Dir); err != nil {
		return err
	}
	if err := c.takeOver(); err != nil {
		return errors.Join(err, unlock(c.lock))
	}
	return nil
}

// takeOver adopts the processes of instances that should run, and kills all others. An instance without a process has died: the
// previous cloud was killed between saving and starting it, or the process ended while no cloud ran.
func (c *Cloud) takeOver() error {
	if err := c.state.load(c.statePath()); err != nil {
		return err
	}
	if err := os.WriteFile(c.filterPath(), []byte(loopbackOnly), 0o600); err != nil {
		return err
	}
	found, err := findProcesses(c.config.Dir)
	if err != nil {
		return err
	}
	c.processes = found
	now := time.Now()
	for id := range found {
		if i := c.state.byID(id); i == nil || !i.runs(now) {
			c.end(id)
		}
	}
	for _, i := range c.state.Instances {
		if i.runs(now) && c.processes[i.ID] == nil {
			i.Died = now
		}
	}
	c.config.Log.Info("took over", "dir", c.config.Dir, "instances", len(c.processes))
	return c.save()
}

// Close releases the directory. The instances keep running; later calls are refused, and delayed ones have no effect.
func (c *Cloud) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed() {
		return nil
	}
	close(c.closed)
	return unlock(c.lock)
}

func (c *Cloud) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

// History returns all instances, including deleted ones, in order of creation.
func (c *Cloud) History() []Instance {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observe(time.Now())
	all := make([]Instance, len(c.state.Instances))
	for n, i := range c.state.Instances {
		all[n] = *i
	}
	return all
}

// Kill ends the process of an instance, as a crash of it would. The instance remains, stopped.
func (c *Cloud) Kill(zone, name string) error {
	return c.change(func(now time.Time) error {
		i := c.state.find(zone, name, now)
		if i == nil {
			return notFound("instance")
		}
		i.Died = cmp.Or(i.Died, now)
		c.end(i.ID)
		return nil
	})
}

// Purge ends all instances at once and returns when none of their processes is left. The history remains.
func (c *Cloud) Purge() error {
	var ended []*process
	err := c.change(func(now time.Time) error {
		ended = slices.Collect(maps.Values(c.processes))
		for _, i := range c.state.Instances {
			if i.exists(now) {
				i.Stopping = cmp.Or(i.Stopping, now)
				i.Ended = now
				c.end(i.ID)
			}
		}
		return nil
	})
	return errors.Join(err, awaitEnd(ended))
}

// change observes the processes, applies a change, and saves the state. A change that needs a record before its effect saves that
// itself.
func (c *Cloud) change(do func(now time.Time) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed() {
		return errClosed
	}
	now := time.Now()
	c.observe(now)
	return errors.Join(do(now), c.save())
}

// observe notes which processes have ended by themselves.
func (c *Cloud) observe(now time.Time) {
	for id, p := range c.processes {
		if !p.alive() {
			delete(c.processes, id)
			c.state.byID(id).Died = now
		}
	}
}

// end kills the process of an instance, if there is one.
func (c *Cloud) end(id int64) {
	if p, ok := c.processes[id]; ok {
		p.kill()
		delete(c.processes, id)
	}
	c.removeFiles(id)
}
