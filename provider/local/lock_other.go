//go:build !unix || aix || solaris

package local

import "os"

// lock does nothing where the system has no such locks.
func lock(*os.File) error { return nil }

func unlock(file *os.File) error { return file.Close() }
