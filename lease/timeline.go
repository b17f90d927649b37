package lease

import "time"

// timed is an item that is due at a time.
type timed interface {
	due() time.Time
	// heapIndex returns where a timeline stores the item's position: from 1, or 0 if the item is not in it.
	heapIndex() *int
}

// timeline is a heap of items by due time. An item is in at most one timeline.
type timeline[T timed] struct{ items []T }

// first returns the item that is due first, or false if there is none.
func (t *timeline[T]) first() (item T, ok bool) {
	if len(t.items) == 0 {
		return item, false
	}
	return t.items[0], true
}

// next returns when the first item is due, or the zero time.
func (t *timeline[T]) next() time.Time {
	if len(t.items) == 0 {
		return time.Time{}
	}
	return t.items[0].due()
}

// nextExcept is like next for the subtree at a position, without the items that skip reports. It descends only below those.
func (t *timeline[T]) nextExcept(at int, skip func(T) bool) time.Time {
	switch {
	case at >= len(t.items):
		return time.Time{}
	case skip(t.items[at]):
		return earlier(t.nextExcept(2*at+1, skip), t.nextExcept(2*at+2, skip))
	}
	return t.items[at].due()
}

// Len returns the number of items.
func (t *timeline[T]) Len() int { return len(t.items) }

// put adds an item, or moves it after its time has changed.
func (t *timeline[T]) put(item T) {
	at := *item.heapIndex() - 1
	if at < 0 {
		at = len(t.items)
		t.items = append(t.items, item)
	}
	t.sift(at, item)
}

// drop removes an item if it is there.
func (t *timeline[T]) drop(item T) {
	at := *item.heapIndex() - 1
	if at < 0 {
		return
	}
	*item.heapIndex() = 0
	last := len(t.items) - 1
	moved := t.items[last]
	clear(t.items[last:])
	t.items = t.items[:last]
	if at < last {
		t.sift(at, moved)
	}
}

// sift stores an item in the heap, starting at a vacant position.
func (t *timeline[T]) sift(at int, item T) {
	due := item.due()
	for at > 0 && due.Before(t.items[(at-1)/2].due()) {
		t.set(at, t.items[(at-1)/2])
		at = (at - 1) / 2
	}
	for child := 2*at + 1; child < len(t.items); child = 2*at + 1 {
		if child+1 < len(t.items) && t.items[child+1].due().Before(t.items[child].due()) {
			child++
		}
		if !t.items[child].due().Before(due) {
			break
		}
		t.set(at, t.items[child])
		at = child
	}
	t.set(at, item)
}

func (t *timeline[T]) set(at int, item T) {
	t.items[at] = item
	*item.heapIndex() = at + 1
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// earlier returns the earlier of two times, where the zero time means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
