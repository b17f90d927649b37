package cloud

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"
)

// Fault describes a failure to inject into calls. Its fields combine: an answer may be late and then lost.
type Fault struct {
	// Op is the operation that it hits: create, get, list, delete or operations. Empty: any.
	Op string `json:"op,omitempty"`
	// Skip is how many calls pass before the first that it hits, such as the first page of a list. Defaults to none.
	Skip int `json:"skip,omitempty"`
	// Times is how many calls it hits. Defaults to 1.
	Times int `json:"times,omitempty"`
	// Status is returned instead of executing the call. Zero executes it.
	Status int `json:"status,omitempty"`
	// RetryAfterSeconds is the Retry-After header of that answer. Zero: none.
	RetryAfterSeconds int `json:"retryAfterSeconds,omitempty"`
	// EffectDelayMillis delays the execution of the call, which happens even if the client has gone.
	EffectDelayMillis int `json:"effectDelayMillis,omitempty"`
	// AnswerDelayMillis delays the answer after the execution.
	AnswerDelayMillis int `json:"answerDelayMillis,omitempty"`
	// LoseAnswer closes the connection instead of answering.
	LoseAnswer bool `json:"loseAnswer,omitempty"`
	// FailCreate makes an accepted create fail after the boot time, with this error code in its operation. Defaults to no
	// failure.
	FailCreate string `json:"failCreate,omitempty"`
}

func (f Fault) validate() error {
	var problems []error
	if !slices.Contains([]string{"", "create", "get", "list", "delete", "operations"}, f.Op) {
		problems = append(problems, fmt.Errorf("op %q is none of create, get, list, delete and operations", f.Op))
	}
	if f.Status != 0 && (f.Status < 400 || f.Status > 599) {
		problems = append(problems, fmt.Errorf("status %d is no error", f.Status))
	}
	if min(f.Skip, f.Times, f.RetryAfterSeconds, f.EffectDelayMillis, f.AnswerDelayMillis) < 0 {
		problems = append(problems, errors.New("no number of a fault may be negative"))
	}
	if f.FailCreate != "" && !word.MatchString(f.FailCreate) {
		problems = append(problems, fmt.Errorf("failCreate must match %s", word))
	}
	return errors.Join(problems...)
}

// hits reports whether the fault is for an operation.
func (f Fault) hits(op string) bool { return f.Op == "" || f.Op == op }

// refusal returns the fault's error response, if any. It echoes the request, as some servers do, to expose clients that pass
// messages on.
func (f Fault) refusal(body []byte) error {
	if f.Status == 0 {
		return nil
	}
	code := map[int]string{403: "permission_denied", 429: "too_many_requests", 500: "internal", 503: "unavailable"}[f.Status]
	if code == "" {
		code = "injected"
	}
	return &apiError{
		Status: f.Status, RetryAfter: f.RetryAfterSeconds, Code: code,
		Message: fmt.Sprintf("%s: a fault was asked for; the request was %s", http.StatusText(f.Status), body),
	}
}

// Conditions apply to all calls.
type Conditions struct {
	// LagMillis is the maximum age of the answers of get, list and operations. Each has a random age, so an answer may be older
	// than the previous one.
	LagMillis int `json:"lagMillis,omitempty"`
	// Status is what answers show as the state of instances that run, such as one that clients do not know. Empty: RUNNING.
	Status State `json:"status,omitempty"`
	// Capacity is how many instances there can be. A create beyond it is refused with 429. Zero: no limit.
	Capacity int `json:"capacity,omitempty"`
	// Probability is the share of calls that a random fault hits, from 0 to 1.
	Probability float64 `json:"probability,omitempty"`
	// Seed seeds all random choices.
	Seed uint64 `json:"seed,omitempty"`
	// Faults are the random faults, all equally likely. Their delays are upper bounds; Skip and Times are ignored. Defaults to
	// transient faults: 500, 503, and lost or late effects and answers.
	Faults []Fault `json:"faults,omitempty"`
}

func (c Conditions) validate() error {
	var problems []error
	if c.LagMillis < 0 || c.Capacity < 0 {
		problems = append(problems, errors.New("lag and capacity must not be negative"))
	}
	if !(c.Probability >= 0 && c.Probability <= 1) {
		problems = append(problems, errors.New("probability must be from 0 to 1"))
	}
	for _, f := range c.Faults {
		problems = append(problems, f.validate())
	}
	return errors.Join(problems...)
}

func defaultFaults() []Fault {
	return []Fault{
		{Status: 500}, {Status: 503, RetryAfterSeconds: 1},
		{LoseAnswer: true}, {AnswerDelayMillis: 1000}, {EffectDelayMillis: 500}, {EffectDelayMillis: 500, LoseAnswer: true},
	}
}

// injector chooses the faults of calls, from the script and the conditions.
type injector struct {
	Conditions
	script []Fault
	random *rand.Rand
}

func (w *injector) set(c Conditions) {
	if len(c.Faults) == 0 {
		c.Faults = defaultFaults()
	}
	w.Conditions = c
	w.random = rand.New(rand.NewPCG(c.Seed, 0))
}

// draw returns the fault for the next call of an operation: the first matching one in the script, or a random one.
func (w *injector) draw(op string) Fault {
	n := slices.IndexFunc(w.script, func(f Fault) bool { return f.hits(op) })
	if n < 0 {
		return w.chance(op)
	}
	due := &w.script[n]
	if due.Skip > 0 {
		due.Skip--
		return Fault{}
	}
	f := *due
	if due.Times--; due.Times <= 0 {
		w.script = slices.Delete(w.script, n, n+1)
	}
	return f
}

func (w *injector) chance(op string) Fault {
	if w.random.Float64() >= w.Probability {
		return Fault{}
	}
	f := w.Faults[w.random.IntN(len(w.Faults))]
	if !f.hits(op) {
		return Fault{}
	}
	f.EffectDelayMillis = w.part(f.EffectDelayMillis)
	f.AnswerDelayMillis = w.part(f.AnswerDelayMillis)
	return f
}

// moment returns the time whose state a read shows, given the lag.
func (w *injector) moment(now time.Time) time.Time {
	return now.Add(-time.Duration(w.part(w.LagMillis)) * time.Millisecond)
}

func (w *injector) part(n int) int { return w.random.IntN(n + 1) }

func (c *Cloud) draw(op string) Fault {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.injector.draw(op)
}

// Inject adds a fault to the script. Calls of its operation take the faults in order.
func (c *Cloud) Inject(f Fault) error {
	if err := f.validate(); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.injector.script = append(c.injector.script, f)
	return nil
}

// SetConditions replaces the conditions and reseeds the random choices.
func (c *Cloud) SetConditions(next Conditions) error {
	if err := next.validate(); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.injector.set(next)
	return nil
}

// Heal removes all faults and resets the conditions.
func (c *Cloud) Heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.injector.script = nil
	c.injector.set(Conditions{})
}
