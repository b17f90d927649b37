package boltfile

import (
	"syscall"

	"go.etcd.io/bbolt"
)

// DropResident takes the pages that bbolt has read out of the resident memory of the process. They stay readable, and the kernel
// may keep them in its cache.
func DropResident(tx *bbolt.Tx) {
	// The map is read-only, is at least as large as tx.Size, and does not move before the transaction ends.
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), syscall.MADV_DONTNEED) // only advice
}
