package boltfile

import "go.etcd.io/bbolt"

// maxResident is how many changed values may keep their pages in the memory of the process.
const maxResident = 128

// Resident keeps the pages that bbolt has read out of the resident memory of the process, on Linux. They stay readable, and the
// kernel may keep them in its cache. A Resident is not safe for concurrent use.
type Resident struct {
	last    int // the ID of the last transaction
	changed int // values since the pages were dropped
}

// Loaded drops all pages. It is called at the end of the first transaction, which only reads.
func (r *Resident) Loaded(tx *bbolt.Tx) {
	r.last = tx.ID()
	dropPages(tx)
}

// Changing drops the pages if that is due. It is called at the start of each transaction that writes, which will change n values.
func (r *Resident) Changing(tx *bbolt.Tx, n int) {
	if tx.ID() != r.last+1 {
		r.last = -1 // another program has overwritten the file, whose size may now exceed the map
		return
	}
	tx.OnCommit(func() { r.last++ })
	if r.changed += n; r.changed >= maxResident {
		r.changed = 0
		dropPages(tx)
	}
}
