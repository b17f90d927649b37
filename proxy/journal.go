package proxy

import "context"

// Journal makes the records of a [Memory] durable. Its methods are called one at a time, before the change is visible to
// readers; when one fails the change does not happen, and its caller gets the error. A panic counts as a failure. Reads do
// not wait for it, but all writes do, so each call needs a timeout of its own. A journal neither keeps nor changes what it is given.
type Journal interface {
	// Save stores a record, replacing any with the same key. A Record survives encoding/json, and
	// holds no password of a proxy.
	Save(r Record) error
	// Remove deletes a record. A missing record is no error.
	Remove(k Key) error
}

// BatchJournal is a [Journal] that can make several changes durable at once. A [Memory] calls only Commit, with all writes that
// arrived during the previous call.
type BatchJournal interface {
	Journal
	// Commit makes all changes, or none and returns an error. No key occurs twice.
	Commit(save []*Record, remove []Key) error
}

// batch holds the writes that share a commit. Its first writer commits it, and the others wait.
type batch struct {
	save   []*Record
	remove []Key
	logins map[Key]*Logins // by record; the journal never gets them

	done chan struct{} // closed when the writes are visible or have failed
	err  error         // set before done is closed
}

func (b *batch) add(r *Record) {
	if r.Deleting && !r.Finalizer {
		b.remove = append(b.remove, r.Key)
	} else {
		b.save = append(b.save, r)
	}
}

// writeTo makes the batch durable. Only a batch of Replace has several writes for a plain Journal.
func (b *batch) writeTo(ctx context.Context, j Journal) error {
	if len(b.save)+len(b.remove) == 0 {
		return nil
	}
	switch j := j.(type) {
	case nil:
		return nil
	case BatchJournal:
		return callJournal(ctx, "Journal.Commit", func() error { return j.Commit(b.save, b.remove) })
	}

	for _, r := range b.save {
		if err := callJournal(ctx, "Journal.Save", func() error { return j.Save(*r) }); err != nil {
			return err
		}
	}
	for _, k := range b.remove {
		if err := callJournal(ctx, "Journal.Remove", func() error { return j.Remove(k) }); err != nil {
			return err
		}
	}
	return nil
}
