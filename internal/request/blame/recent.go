package blame

import "time"

// generationSize is half of the entries that a recent holds at most.
const generationSize = 1 << 14

// recent is a bounded map whose entries expire. It drops its older generation when the newer one is full.
type recent[K comparable, V any] struct {
	ttl          time.Duration
	newer, older map[K]entry[V]
}

type entry[V any] struct {
	value   V
	expires time.Time
}

// get returns the value of a key, or the zero value.
func (r *recent[K, V]) get(key K, now time.Time) (value V) {
	e, ok := r.newer[key]
	if !ok {
		e = r.older[key]
	}
	if now.Before(e.expires) {
		value = e.value
	}
	return value
}

func (r *recent[K, V]) put(key K, value V, now time.Time) {
	if r.newer == nil || len(r.newer) >= generationSize {
		r.older, r.newer = r.newer, map[K]entry[V]{}
	}
	r.newer[key] = entry[V]{value, now.Add(r.ttl)}
}

func (r *recent[K, V]) delete(key K) {
	delete(r.newer, key)
	delete(r.older, key)
}
