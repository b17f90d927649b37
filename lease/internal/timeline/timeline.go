// Package timeline orders items by the time at which they are due. Items know their position, so that moving or removing one
// costs O(log n) and allocates nothing.
package timeline

import "time"

// Item is something that is due at a time. After a change of that time, [Timeline.Put] must come before any other use of its
// timeline.
type Item interface {
	// Due returns that time.
	Due() time.Time
	// Pos returns the item's position. An embedded [Position] provides it.
	Pos() *Position
}

// Position is the place of an item in one timeline. The zero value is in none.
type Position struct{ at int } // from 1

// Pos returns p.
func (p *Position) Pos() *Position { return p }

// Timeline is a heap of items by due time. The zero value is empty. It is not safe for concurrent use.
type Timeline[T Item] struct{ items []T }

// In returns an empty timeline that uses storage until it outgrows it.
func In[T Item](storage []T) Timeline[T] { return Timeline[T]{storage[:0]} }

// Len returns the number of items.
func (t *Timeline[T]) Len() int { return len(t.items) }

// Items returns the items in no particular order. The slice is valid until the next change, and must not be modified.
func (t *Timeline[T]) Items() []T { return t.items }

// First returns the item that is due first, or false if there is none.
func (t *Timeline[T]) First() (item T, ok bool) {
	if len(t.items) == 0 {
		return item, false
	}
	return t.items[0], true
}

// Until yields the first item for as long as that is due no later than a time. The loop must drop it or put it off.
func (t *Timeline[T]) Until(end time.Time) func(yield func(T) bool) {
	return func(yield func(T) bool) {
		for len(t.items) > 0 && !t.items[0].Due().After(end) {
			if !yield(t.items[0]) {
				return
			}
		}
	}
}

// Next returns when the first item is due, or the zero time.
func (t *Timeline[T]) Next() time.Time {
	if len(t.items) == 0 {
		return time.Time{}
	}
	return t.items[0].Due()
}

// NextExcept is like Next without the items that skip reports. Its cost depends on their number only.
func (t *Timeline[T]) NextExcept(skip func(T) bool) time.Time { return t.nextBelow(0, skip) }

func (t *Timeline[T]) nextBelow(at int, skip func(T) bool) time.Time {
	switch {
	case at >= len(t.items):
		return time.Time{}
	case skip(t.items[at]):
		return Earlier(t.nextBelow(2*at+1, skip), t.nextBelow(2*at+2, skip))
	}
	return t.items[at].Due()
}

// Put adds an item, or moves it after its time has changed.
func (t *Timeline[T]) Put(item T) {
	at := item.Pos().at - 1
	if at < 0 {
		at = len(t.items)
		t.items = append(t.items, item)
	}
	t.sift(at, item)
}

// Drop removes an item if it is there. It does not ask for the item's time.
func (t *Timeline[T]) Drop(item T) {
	position := item.Pos()
	at := position.at - 1
	if at < 0 {
		return
	}
	position.at = 0
	last := len(t.items) - 1
	moved := t.items[last]
	clear(t.items[last:])
	t.items = t.items[:last]
	if at < last {
		t.sift(at, moved)
	}
}

// sift stores an item in the heap, starting at a vacant position.
func (t *Timeline[T]) sift(at int, item T) {
	due := item.Due()
	for at > 0 && due.Before(t.items[(at-1)/2].Due()) {
		t.set(at, t.items[(at-1)/2])
		at = (at - 1) / 2
	}
	for child := 2*at + 1; child < len(t.items); child = 2*at + 1 {
		if child+1 < len(t.items) && t.items[child+1].Due().Before(t.items[child].Due()) {
			child++
		}
		if !t.items[child].Due().Before(due) {
			break
		}
		t.set(at, t.items[child])
		at = child
	}
	t.set(at, item)
}

func (t *Timeline[T]) set(at int, item T) {
	t.items[at] = item
	item.Pos().at = at + 1
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// Earlier returns the earlier of two times, where the zero time means never.
func Earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
