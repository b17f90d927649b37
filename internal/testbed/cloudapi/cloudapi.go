// Package cloudapi has what imitations of a backend's HTTP API share: faults, counts of requests, a transport for virtual time, and
// the history by which tests judge a fleet.
package cloudapi

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"
)

// Fault changes what happens to requests.
type Fault struct {
	// Call names the requests, as Requests does. Defaults to all.
	Call string
	// Skip is how many requests pass first.
	Skip int
	// Always keeps the fault. By default it affects one request.
	Always bool

	// Status and Body are the response, in place of an effect.
	Status int
	Body   string
	// Hang never answers. Lose lets the request take effect, and closes the connection.
	Hang, Lose bool
	// Before runs before the request takes effect, which it does even if the client has left.
	Before func()
}

// Gate counts requests and applies faults.
type Gate struct {
	mu       sync.Mutex
	faults   []Fault
	requests map[string]int
}

// Inject adds a fault.
func (g *Gate) Inject(f Fault) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.faults = append(g.faults, f)
}

// Heal removes all faults.
func (g *Gate) Heal() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.faults = nil
}

// Requests returns the number of requests by call, and under "" their sum.
func (g *Gate) Requests() map[string]int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.requests)
}

func (g *Gate) next(call string) Fault {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.requests == nil {
		g.requests = map[string]int{}
	}
	g.requests[call]++
	g.requests[""]++
	for i, f := range g.faults {
		switch {
		case f.Call != "" && f.Call != call:
		case f.Skip > 0:
			g.faults[i].Skip--
		case f.Always:
			return f
		default:
			g.faults = slices.Delete(g.faults, i, i+1)
			return f
		}
	}
	return Fault{}
}

// Pass answers a request whose body has been read with the result of serve, unless a fault applies.
func (g *Gate) Pass(w http.ResponseWriter, r *http.Request, call string, serve func() (status int, body string)) {
	f := g.next(call)
	if f.Before != nil {
		f.Before()
	}
	switch {
	case f.Hang:
		<-r.Context().Done()
	case f.Status == 0:
		f.Status, f.Body = serve()
	}
	if f.Hang || f.Lose {
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(f.Status)
	_, _ = w.Write([]byte(f.Body))
}

// InMemory is a transport without a network, for virtual time.
type InMemory struct{ Handler http.Handler }

// RoundTrip calls the handler. Like a real transport, it sends nothing for a canceled request.
func (m InMemory) RoundTrip(r *http.Request) (response *http.Response, err error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = io.NopCloser(bytes.NewReader(nil))
	}
	defer func() {
		switch cause := recover(); cause {
		case nil:
		case any(http.ErrAbortHandler):
			err = io.ErrUnexpectedEOF
		default:
			panic(cause)
		}
	}()
	w := httptest.NewRecorder()
	m.Handler.ServeHTTP(w, r)
	return w.Result(), nil
}

// Machine is one incarnation in the history of a backend.
type Machine struct {
	Incarnation, Fleet, UID, Zone string
	// Gone is zero while the machine exists.
	Created, Gone time.Time
	Running       bool
	// Boot is what cloud-init is given: user data, or a seed image.
	Boot []byte
}

// Existing returns the machines that are not gone.
func Existing(history []Machine) []Machine {
	return slices.DeleteFunc(history, func(m Machine) bool { return !m.Gone.IsZero() })
}
