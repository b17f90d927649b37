// Package ec2test imitates the API of one region of Amazon EC2, and GetCallerIdentity of STS.
//
// It has the traits that endanger a fleet: client tokens per zone that are spent and forgotten, reads that lag and alternate, short
// pages, missing capacity as status 500, volumes and spot requests that outlive instances, and several accounts.
package ec2test

import (
	"fmt"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cloudapi"
)

// The only image, whose volumes stay unless a launch says otherwise, and the usual account. An access key is the ID of its account.
const (
	Image   = "ami-0123456789abcdef0"
	Account = "111111111111"
)

// State is what a test may change.
type State struct {
	// Step is how long an instance is pending, and how long it shuts down.
	Step time.Duration
	// Lag is the age of what reads show. With Alternate, every second read is current.
	Lag       time.Duration
	Alternate bool
	// PageSize bounds a page, besides MaxResults.
	PageSize int
	// Address returns the address of an instance.
	Address func(name string) string
	// SoldOut is an instance type without capacity. Its failed launches spend their tokens, unless KeepTokens is set.
	SoldOut    string
	KeepTokens bool
	// Unverified makes launches fail as in a region that the account has just begun to use.
	Unverified bool
	// SpotToken, if set, is the client token that spot instances show in place of their own. AWS does not document that they keep it.
	SpotToken *string
	// Running is the state of instances that run.
	Running   string
	Instances []*Instance
}

// Instance is an instance in any state.
type Instance struct {
	ID, Account, Zone, Token string
	Tags                     map[string]string
	Spot                     bool
	// Ended is when it began to shut down, and Cause is the code of its state's reason.
	Launched, Ended time.Time
	Cause           string
	// Parameters are those of its launch.
	Parameters url.Values
	userData   []byte
}

// Region is the imitation.
type Region struct {
	cloudapi.Gate
	mu     sync.Mutex
	state  State
	tokens map[[3]string]*Instance // by account, zone and token; an instance without an ID stands for a failed launch
	reads  int
}

// New returns an empty region.
func New() *Region {
	return &Region{
		state:  State{PageSize: 2, Running: "running", Address: func(string) string { return "192.0.2.1" }},
		tokens: map[[3]string]*Instance{},
	}
}

// Config returns the settings of a provider with static keys for a server at a loopback URL.
func Config(t testing.TB, endpoint string) map[string]any {
	config := map[string]any{
		"region": "us-east-1", "provisioning": "spot", "address": "ipv4", "securityGroups": []string{"sg-01"},
		"endpoint": endpoint, "credentialsFile": filepath.Join(t.TempDir(), "credentials"),
	}
	SetKeys(t, config, Account)
	return config
}

// SetKeys writes the keys of an account to the credentials file of config.
func SetKeys(t testing.TB, config map[string]any, account string) {
	keys := fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = Planted-key\n", account)
	if err := os.WriteFile(fmt.Sprint(config["credentialsFile"]), keys, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Serve serves the region on loopback until the test ends, and returns the settings of a provider for it.
func (g *Region) Serve(t testing.TB) map[string]any {
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	return Config(t, server.URL)
}

// With calls use with the current state.
func (g *Region) With(use func(*State)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	use(&g.state)
}

const terminated = "terminated"

// stateAt returns the state of an instance at a time, or "" if it is not listed then.
func (s *State) stateAt(in *Instance, at time.Time) string {
	ended := !in.Ended.IsZero() && !at.Before(in.Ended)
	switch {
	case at.Before(in.Launched), ended && at.Sub(in.Ended) > time.Hour:
		return ""
	case ended && at.Sub(in.Ended) >= s.Step:
		return terminated
	case ended:
		return "shutting-down"
	case at.Sub(in.Launched) < s.Step:
		return "pending"
	}
	return s.Running
}

func (s *State) gone(in *Instance) bool { return !in.Ended.IsZero() && time.Since(in.Ended) >= s.Step }

func (in *Instance) end(cause string) {
	if in.Ended.IsZero() {
		in.Ended, in.Cause = time.Now(), cause
	}
}

// History returns all instances in the order of their launches.
func (g *Region) History() (all []cloudapi.Machine) {
	g.With(func(s *State) {
		for _, in := range s.Instances {
			m := cloudapi.Machine{
				Incarnation: in.ID, Fleet: in.Tags["proxyfleet:fleet"], UID: in.Tags["proxyfleet:uid"], Zone: in.Zone,
				Created: in.Launched, Running: s.stateAt(in, time.Now()) == s.Running, Boot: in.userData,
			}
			if s.gone(in) {
				m.Gone = in.Ended.Add(s.Step)
			}
			all = append(all, m)
		}
	})
	return all
}

// Interrupt ends an instance as the spot market does.
func (g *Region) Interrupt(id string) {
	g.With(func(s *State) {
		for _, in := range s.Instances {
			if in.ID == id {
				in.end("Server.SpotInstanceTermination")
			}
		}
	})
}

// Leftovers returns the volumes, interfaces and spot requests that ended instances left behind.
func (g *Region) Leftovers() (all []string) {
	g.With(func(s *State) {
		for _, in := range s.Instances {
			get := in.Parameters.Get
			for what, stays := range map[string]bool{
				"root volume":  get("BlockDeviceMapping.1.DeviceName")+get("BlockDeviceMapping.1.Ebs.DeleteOnTermination") != "/dev/xvdatrue",
				"data volume":  get("BlockDeviceMapping.2.DeviceName")+get("BlockDeviceMapping.2.Ebs.DeleteOnTermination") != "/dev/xvdbtrue",
				"interface":    get("NetworkInterface.1.DeleteOnTermination") != "true",
				"spot request": get("InstanceMarketOptions.SpotOptions.SpotInstanceType") == "persistent",
			} {
				if stays && s.gone(in) {
					all = append(all, what+" of "+in.ID)
				}
			}
		}
	})
	return all
}
