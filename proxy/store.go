package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// The errors of stores. Others mean that the store itself failed, and that nothing is known to have been written.
var (
	// ErrNotFound: there is no such record.
	ErrNotFound = errors.New("proxy not found")
	// ErrConflict: the record changed since the caller read it, or it has another UID now. Nothing was written; the caller reads
	// again.
	ErrConflict = errors.New("proxy changed meanwhile")
	// ErrTerminating: the name's earlier proxy is still being deleted. The caller tries again when it is gone.
	ErrTerminating = errors.New("the earlier proxy of that name is still being deleted")
	// ErrOtherSource: the name is declared by another source, whose declaration stays.
	ErrOtherSource = errors.New("declared by another source")
)

// Store holds the records that the fleet reads and writes.
//
// A record is a [Proxy]: its metadata (finalizer and annotations), its spec and its status. A version names one state of
// one record; it is opaque, and each write that changes anything gives the record another. All methods may be called
// concurrently, and what they return belongs to the caller.
//
// The fleet makes a few dozen calls concurrently, gives each 30 seconds, and retries failures with backoff. Meanwhile it probes and
// leases the proxies as it last read them.
//
// A store that wraps another should have a method "Unwrap() proxy.Store". The fleet finds Restricted and Warn through it, but never
// writes past the wrapper.
type Store interface {
	// Get returns a record, or [ErrNotFound]. It may be stale, because it may come from a cache, but within one process it is
	// never older than a version that this store has returned or written.
	Get(ctx context.Context, k Key) (*Proxy, error)
	// List returns all records in the order of their keys, as stale as Get.
	List(ctx context.Context) ([]*Proxy, error)
	// Live returns what each UID holds, complete and no older than the call, or an error. The caller may delete the instances of
	// omitted records, so the result must not come from a cache.
	Live(ctx context.Context) (map[string]Held, error)
	// Watch calls fn with the key of each record that exists, then once or more after each change of a record or of a
	// Secret that it refers to, and after its removal, until ctx ends (then nil) or the watch is lost for good. Changes
	// coalesce, so a state may be skipped. Extra calls are allowed, so a store may poll; each costs a Get. fn runs on one
	// goroutine, and may wait for calls of Get and Inputs.
	Watch(ctx context.Context, fn func(Key)) error
	// UpdateMeta writes finalizer and annotations of p and nothing else. The last finalizer's removal from a record that is
	// being deleted removes the record. For versions see UpdateStatus.
	UpdateMeta(ctx context.Context, p *Proxy) (*Proxy, error)
	// UpdateStatus writes the status of p and nothing else. Both writes compare p.UID and p.Version with what is stored and
	// return [ErrConflict] when they differ, [ErrNotFound] when there is no record; they return the record as it is stored then.
	// A write that would change nothing still compares, and keeps the version, so a caller can verify that its copy is current.
	UpdateStatus(ctx context.Context, p *Proxy) (*Proxy, error)
	// Inputs resolves what the spec of p refers to. An unresolved reference is an [InputError].
	Inputs(ctx context.Context, p *Proxy) (Inputs, error)
}

// Held describes a record and the instance that it holds.
type Held struct {
	Key
	Mode     Mode
	Phase    Phase
	Deleting bool
	Instance Instance
}

// HeldBy returns the [Held] of a record.
func HeldBy(p *Proxy) Held {
	return Held{Key: p.Key, Mode: cmp.Or(p.Spec.Mode, Managed), Phase: p.Status.Phase, Deleting: p.Deleting, Instance: p.Status.Instance}
}

// Declaration is the desired state of a proxy.
type Declaration struct {
	Spec        Spec
	Annotations map[string]string
}

// Declarer declares proxies for the applier of documents, embedders and tests. A source names one such
// caller; each record belongs to the source that first declared it. All methods may be called concurrently.
type Declarer interface {
	// Put declares a proxy or changes its declaration. A new name gets a UID and the time of its creation, which then stay;
	// the generation rises when the canonical spec changed; a declaration that changes nothing writes nothing. An annotation
	// is set when the source declares it for the first time or with another value than before, and removed when the source
	// leaves it out and no other writer has changed it since; otherwise it stays as it is.
	//
	// Put returns the error of [Validate] or [ValidateUpdate] for an invalid spec, [ErrTerminating] for a name that is still
	// being deleted, and [ErrOtherSource] for a name of another source. It then changes nothing.
	Put(ctx context.Context, k Key, d Declaration, source string) (*Proxy, error)
	// Delete removes a record, or marks it as being deleted if it has a finalizer. It returns nil for an unknown name.
	Delete(ctx context.Context, k Key) error
	// Declared returns the keys that belong to a source, in order, without those that are being deleted.
	Declared(ctx context.Context, source string) ([]Key, error)
}

// The waits between the attempts of Update.
const (
	firstRetry = 10 * time.Millisecond
	lastRetry  = time.Second
)

// Update reads a record, lets change edit it, and writes it with write, a method of the same store, until that does not
// conflict any more. Between attempts it waits a little, from 10 ms to 1 s, so that a cache can catch up. change may run
// more than once; its error ends the attempts.
func Update(ctx context.Context, s Store, k Key, write func(context.Context, *Proxy) (*Proxy, error), change func(*Proxy) error) (*Proxy, error) {
	for wait := firstRetry; ; wait = min(2*wait, lastRetry) {
		p, err := s.Get(ctx, k)
		if err != nil {
			return nil, err
		}
		if err := change(p); err != nil {
			return nil, err
		}
		p, err = write(ctx, p)
		if !errors.Is(err, ErrConflict) {
			return p, err
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%w; last attempt: %w", ctx.Err(), err)
		case <-time.After(wait):
		}
	}
}
