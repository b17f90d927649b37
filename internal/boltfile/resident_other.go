//go:build !linux

package boltfile

import "go.etcd.io/bbolt"

// DropResident does nothing on this system.
func DropResident(*bbolt.Tx) {}
