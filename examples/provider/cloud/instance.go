package cloud

import (
	"regexp"
	"strings"
	"time"
)

// State is the lifecycle state of an instance.
type State string

// The states, in their order. From Running an instance may also go to Stopped, when its process dies, and from any to
// Stopping, when it is deleted.
const (
	Provisioning State = "PROVISIONING"
	Running      State = "RUNNING"
	Stopped      State = "STOPPED"
	Stopping     State = "STOPPING"
	Gone         State = "GONE"
)

// word matches zones, names, request IDs and labels.
var word = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// Instance is the record of one instance, and stays in the history after its deletion. Its state at any time follows from its
// timestamps, so the cloud needs no timers, and a lagging answer uses an earlier time.
type Instance struct {
	// ID is never reused.
	ID        int64             `json:"id,string"`
	Zone      string            `json:"zone"`
	Name      string            `json:"name"`
	Labels    map[string]string `json:"labels,omitempty"`
	RequestID string            `json:"requestID,omitempty"`
	// Port is where its proxy listens, on 127.0.0.1.
	Port int `json:"port"`
	// Failure is the error code of a create that fails, or empty.
	Failure string `json:"failure,omitempty"`

	Created time.Time `json:"created"`
	// Running is the end of provisioning.
	Running time.Time `json:"running"`
	// Died is when its process was found dead; zero while it lives.
	Died time.Time `json:"died,omitzero"`
	// Stopping is when its deletion began, or zero.
	Stopping time.Time `json:"stopping,omitzero"`
	// Ended is when it ceases to exist, or zero if no end is scheduled.
	Ended time.Time `json:"ended,omitzero"`
}

// exists reports whether there is such an instance at a moment.
func (i *Instance) exists(t time.Time) bool { return !t.Before(i.Created) && !reached(t, i.Ended) }

// runs reports whether the instance should have a process at a time.
func (i *Instance) runs(t time.Time) bool {
	return i.exists(t) && i.Failure == "" && !reached(t, i.Died) && !reached(t, i.Stopping)
}

// State returns the state at a time, which must not precede the creation.
func (i *Instance) State(t time.Time) State {
	switch {
	case reached(t, i.Ended):
		return Gone
	case reached(t, i.Stopping):
		return Stopping
	case reached(t, i.Died):
		return Stopped
	case reached(t, i.Running):
		return Running
	}
	return Provisioning
}

// reached reports whether an event has happened by t.
func reached(t, moment time.Time) bool { return !moment.IsZero() && !t.Before(moment) }

// has reports whether the instance bears all labels.
func (i *Instance) has(labels map[string]string) bool {
	for key, value := range labels {
		if got, ok := i.Labels[key]; !ok || got != value {
			return false
		}
	}
	return true
}

// Spec is what an instance is made from.
type Spec struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels"`
	// RequestID is an idempotency key: a repeated create returns the instance of the first.
	RequestID string `json:"requestID"`
	// Username and Password are the login that the proxy requires. If both are empty, it requires none.
	Username string `json:"username"`
	Password string `json:"password"`
}

// validate checks the spec. It refuses credentials that tinyproxy could not parse, or would parse as further directives.
func (s Spec) validate() error {
	var bad []string
	check := func(field, value string, optional bool) {
		if !word.MatchString(value) && (value != "" || !optional) {
			bad = append(bad, field)
		}
	}
	check("name", s.Name, false)
	check("requestID", s.RequestID, true)
	for key, value := range s.Labels {
		check("labels", key, false)
		check("labels", value, true)
	}
	open := s.Username == "" && s.Password == ""
	check("username", s.Username, open)
	check("password", s.Password, open)
	if len(bad) == 0 {
		return nil
	}
	return &apiError{Status: 400, Code: "invalid_argument",
		Message: strings.Join(bad, ", ") + ": letters, digits, '-', '_' and '.', at most 63, not a sign at the beginning"}
}
