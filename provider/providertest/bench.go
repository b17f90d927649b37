package providertest

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/secret"
)

const (
	ours   = "fleet-one"
	theirs = "fleet-two"

	// callTimeout bounds a normal call, and briefly is time enough for one to begin.
	callTimeout = 2 * time.Minute
	briefly     = 10 * time.Millisecond
)

// bench is the fixture of a case: a backend, an open provider, and wrappers that check every result.
type bench struct {
	testing.TB
	Harness

	provider provider.Provider
	stop     func()
	secrets  []secret.Text
	requests int

	counting sync.Mutex
	expected expected
}

// open opens the provider for a fleet, runs it if it is a Runner, and uses it from now on.
func (b *bench) open(fleet string) {
	b.Helper()
	b.openOnly(fleet)
	runner, ok := provider.As[provider.Runner](b.provider)
	if !ok {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- runner.Run(ctx) }()
	b.stop = func() {
		cancel()
		select {
		case err := <-ended:
			if err != nil && !errors.Is(err, context.Canceled) {
				b.Errorf("Run returned %v after its context ended, want nil or the context's error", err)
			}
		case <-time.After(b.Settle + b.promptly()):
			b.Errorf("Run did not return within %v after its context ended", b.Settle+b.promptly())
		}
	}
	b.Cleanup(b.close)
}

// openOnly opens the provider without running it.
func (b *bench) openOnly(fleet string) {
	b.Helper()
	b.close()
	if !b.Outlives {
		b.note(func(c expected) { c.allMayVanish() })
	}
	b.provider = b.Open(b.TB, fleet)
}

// close ends the Run of the provider that is open.
func (b *bench) close() {
	if b.stop != nil {
		b.stop()
		b.stop = nil
	}
}

// inject injects a fault, or skips the case if the harness cannot.
func (b *bench) inject(f Fault) {
	b.Helper()
	if !b.Inject(f) {
		b.Skipf("the harness cannot make a backend where this happens: %s", f)
	}
}

// request returns a request of our fleet for a proxy that has none yet.
func (b *bench) request() provider.Request {
	b.requests++
	r := b.Request()
	uid := fmt.Sprintf("uid-%d", b.requests)
	r.Name = provider.Name(ours, uid)
	r.Marks = provider.Marks{Fleet: ours, UID: uid, Hash: ownedHash}
	r.Token = b.token()
	b.secrets = append(b.secrets, r.CloudInit, r.Credentials.Username, r.Credentials.Password, pair(r.Credentials))
	return r
}

// token returns a token that no request had before, in any case or run: a real backend remembers them.
func (b *bench) token() string {
	b.requests++
	return "token-" + strings.ToLower(rand.Text())
}

// pair returns credentials in the encoding of Basic authentication.
func pair(c provider.Credentials) secret.Text {
	if c.IsZero() {
		return secret.Text{}
	}
	plain := c.Username.Reveal() + ":" + c.Password.Reveal()
	return secret.New(base64.StdEncoding.EncodeToString([]byte(plain)))
}

// again returns the same request with a token of its own, as the fleet sends it with another intent.
func (b *bench) again(r provider.Request) provider.Request {
	r.Token = b.token()
	return r
}

func refOf(in provider.Instance) provider.Ref {
	return provider.Ref{ID: in.ID, UID: in.Marks.UID, Incarnation: in.Incarnation}
}

// anyOf names whichever instance has the ID of in.
func anyOf(in provider.Instance) provider.Ref {
	ref := refOf(in)
	ref.Incarnation = ""
	return ref
}

// plan calls Plan.
func (b *bench) plan(r provider.Request) (string, error) {
	b.Helper()
	id, err := b.provider.Plan(r)
	b.checkError("plan", err)
	b.noSecret("the ID that Plan returned", id)
	return id, err
}

// planned returns the ref that the fleet has before it creates anything.
func (b *bench) planned(r provider.Request) provider.Ref {
	b.Helper()
	id, err := b.plan(r)
	if err != nil {
		b.Fatalf("Plan of a valid request: %v", err)
	}
	if account := b.account(); account != "" {
		id = account + "/" + strings.TrimPrefix(id, account+"/")
	}
	return provider.Ref{ID: id, UID: r.Marks.UID}
}

// create calls Create with a generous deadline.
func (b *bench) create(r provider.Request) (provider.Instance, error) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), callTimeout)
	defer cancel()
	b.note(func(c expected) { c.allow(r.Name) })
	in, err := b.provider.Create(ctx, r)
	b.checkError("create", err)
	b.checkInstances("Create", in)
	if in.Incarnation != "" {
		b.note(func(c expected) { c[r.Name] = true })
	}
	return in, err
}

// get calls Get with a generous deadline.
func (b *bench) get(ref provider.Ref) (provider.Instance, error) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), callTimeout)
	defer cancel()
	in, err := b.provider.Get(ctx, ref)
	b.checkError("get", err)
	b.checkInstances("Get", in)
	return in, err
}

// delete calls Delete with a generous deadline.
func (b *bench) delete(ref provider.Ref) error {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), callTimeout)
	defer cancel()
	b.note(func(c expected) { c.mayVanish(ref) })
	err := b.provider.Delete(ctx, ref)
	b.checkError("delete", err)
	return err
}

// list calls List with a generous deadline.
func (b *bench) list() ([]provider.Instance, error) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), callTimeout)
	defer cancel()
	all, err := b.provider.List(ctx)
	b.checkError("list", err)
	b.checkInstances("List", all...)
	return all, err
}

// checkError checks the type, operation and class of an error.
func (b *bench) checkError(op string, err error) {
	b.Helper()
	if err == nil {
		return
	}
	b.noSecret("an error of "+op, err)
	e, ok := errors.AsType[*provider.Error](err)
	if !ok {
		class, ok := errors.AsType[provider.Class](err)
		if !ok {
			b.Errorf("%s returned an error of type %T, want a *provider.Error or a provider.Class: %v", op, err, err)
			return
		}
		e = &provider.Error{Op: op, Class: class}
	}
	if e.Op != op {
		b.Errorf("an error of %s has the operation %q: %v", op, e.Op, err)
	}
	classes := []provider.Class{
		provider.ErrNotFound, provider.ErrTransient, provider.ErrQuotaExceeded, provider.ErrPermanent, provider.ErrCanceled,
	}
	if !slices.Contains(classes, e.Class) {
		b.Errorf("an error of %s has the class %q, want one of %q: %v", op, e.Class, classes, err)
	}
	if op != "get" && e.Class == provider.ErrNotFound {
		b.Errorf("%s returned the class %s, which only Get does: %v", op, e.Class, err)
	}
}

// checkInstances checks that instances hold no secret.
func (b *bench) checkInstances(method string, all ...provider.Instance) {
	b.Helper()
	for _, in := range all {
		b.noSecret("an instance that "+method+" returned", fmt.Sprintf("%+v", in))
	}
}

// noSecret looks for the secrets of all requests, plain and as they are commonly encoded.
func (b *bench) noSecret(where string, what any) {
	b.Helper()
	text := fmt.Sprintf("%v %+v %#v", what, what, what)
	for _, s := range b.secrets {
		plain := s.Reveal()
		if plain == "" {
			continue
		}
		for _, form := range []string{
			plain, url.QueryEscape(plain), fmt.Sprintf("%q", plain), fmt.Sprintf("%x", plain),
			base64.StdEncoding.EncodeToString([]byte(plain)),
		} {
			if strings.Contains(text, strings.Trim(form, `"`)) {
				b.Errorf("%s shows a secret of the request", where)
				return
			}
		}
	}
}

// mustCreate creates an instance and waits until it runs.
func (b *bench) mustCreate(r provider.Request) provider.Instance {
	b.Helper()
	return b.awaitRunning(refOf(b.createUntilMade(r)))
}

// createUntilMade repeats a create until it returns an instance, as the fleet does after an error and while nothing was made yet:
// each attempt has a token of its own.
func (b *bench) createUntilMade(r provider.Request) provider.Instance {
	b.Helper()
	var in provider.Instance
	b.eventually("Create of a valid request makes an instance", func() error {
		var err error
		if in, err = b.create(r); err == nil && in.Incarnation == "" {
			err = errors.New("there is no incarnation yet")
		}
		r = b.again(r)
		return err
	})
	return in
}

// awaitRunning polls until an instance runs.
func (b *bench) awaitRunning(ref provider.Ref) provider.Instance {
	b.Helper()
	var in provider.Instance
	b.eventually("the instance is Running", func() error {
		var err error
		if in, err = b.get(ref); err == nil && in.State != provider.Running {
			err = fmt.Errorf("state %s, reason %q", in.State, in.Reason)
		}
		return err
	})
	b.note(func(c expected) { c.expect(ref) })
	return in
}

// mustDelete deletes an instance and waits until it is gone.
func (b *bench) mustDelete(ref provider.Ref) {
	b.Helper()
	if err := b.delete(ref); err != nil {
		b.Fatalf("Delete of our instance: %v", err)
	}
	b.awaitGone(ref)
}

// awaitGone polls until there is not an instance of an ID.
func (b *bench) awaitGone(ref provider.Ref) {
	b.Helper()
	b.eventually("Get answers NotFound", func() error {
		in, err := b.get(ref)
		if err == nil {
			return fmt.Errorf("there is an instance in state %s", in.State)
		}
		if provider.ClassOf(err) != provider.ErrNotFound {
			return err
		}
		return nil
	})
	b.note(func(c expected) { c.forget(ref) })
}

// stays checks that an instance still exists with the same incarnation.
func (b *bench) stays(in provider.Instance) {
	b.Helper()
	now, err := b.get(refOf(in))
	switch {
	case err != nil:
		b.Fatalf("Get of an instance that was not deleted: %v", err)
	case now.Incarnation != in.Incarnation:
		b.Errorf("the incarnation of an instance that was not deleted went from %q to %q", in.Incarnation, now.Incarnation)
	case now.State == provider.Terminating || now.State == provider.Stopped:
		b.Errorf("an instance that was not deleted is %s (%s)", now.State, now.Reason)
	}
	b.note(func(c expected) { c.expect(refOf(in)) })
}

// mustList lists and returns the instances by ID.
func (b *bench) mustList() map[string]provider.Instance {
	b.Helper()
	all, err := b.list()
	if err != nil {
		b.Fatalf("List: %v", err)
	}
	byID := map[string]provider.Instance{}
	for _, in := range all {
		if _, twice := byID[in.ID]; twice {
			b.Errorf("List has two instances of the ID %s", in.ID)
		}
		byID[in.ID] = in
	}
	return byID
}

// eventually polls until done returns nil, or ends the case with its last error.
func (b *bench) eventually(what string, done func() error) {
	b.Helper()
	poll.Within(b, b.Settle, func() string {
		if err := done(); err != nil {
			return fmt.Sprintf("it is still not true that %s: %v", what, err)
		}
		return ""
	})
}

// promptly returns how long a call may outlive its context. It grows with Settle, which allows for a slow machine, but stays
// below the usual timeouts of clients, which would hide a call that ignores its context.
func (b *bench) promptly() time.Duration { return min(max(b.Settle, 3*time.Second), 20*time.Second) }

// ends runs a call whose context ends soon and returns its error, or ends the case if the call outlasts the context.
func (b *bench) ends(op string, call func() error) error {
	b.Helper()
	ended := make(chan error, 1)
	go func() { ended <- call() }()
	select {
	case err := <-ended:
		b.checkError(op, err)
		return err
	case <-time.After(b.promptly()):
		b.Fatalf("%s was still under way %v after its context had ended", op, b.promptly())
		return nil
	}
}

// The hash marks that fleets write, with and without an owner.
const (
	ownedHash = "v2-0123456789abcdef0123456789abcdef-5f0c9a7e41b2d863"
	plainHash = "v1-fedcba9876543210fedcba9876543210"
)
