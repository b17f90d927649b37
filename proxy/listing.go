package proxy

import (
	"context"
	"iter"
)

// Listing is a read-only list of records. Later changes of their store do not affect it. It is safe for concurrent use.
type Listing struct {
	from, to int
	load     func(i int, b *buffer) *Proxy
}

// View is [Store.List] for a caller that does not modify the records. If s is a *Memory, it needs no memory for them. A store
// that wraps one may have a List of its own, which View calls.
func View(ctx context.Context, s Store) (Listing, error) {
	if m, ok := s.(*Memory); ok {
		return m.listing(), nil
	}
	all, err := s.List(ctx)
	return ListingOf(all), err
}

// ListingOf returns a listing of records, which must not be modified afterwards.
func ListingOf(records []*Proxy) Listing {
	return Listing{to: len(records), load: func(i int, _ *buffer) *Proxy { return records[i] }}
}

// Len returns the number of records.
func (l Listing) Len() int { return l.to - l.from }

// At returns the record with an index from 0 to Len()-1.
func (l Listing) At(i int) *Proxy { return l.load(l.Slice(i, i+1).from, new(buffer)) }

// Slice returns the records with the indexes from to to-1. It panics if one is out of range.
func (l Listing) Slice(from, to int) Listing {
	if from < 0 || from > to || to > l.Len() {
		panic("proxy: index of a Listing out of range")
	}
	return Listing{l.from + from, l.from + to, l.load}
}

// All yields each record with its index. A record is valid only until the next one; [Listing.At] returns one to keep.
func (l Listing) All() iter.Seq2[int, *Proxy] {
	return func(yield func(int, *Proxy) bool) {
		var b buffer
		for i := range l.Len() {
			if !yield(i, l.load(l.from+i, &b)) {
				return
			}
		}
	}
}
