//go:build unix && !aix && !solaris

package local

import (
	"errors"
	"os"
	"syscall"
)

// lock locks file until it is closed. It returns errInUse if another process holds the lock.
func lock(file *os.File) error {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return errInUse
	}
	return err
}

// unlock releases the lock and closes file. Closing alone keeps the lock while a child process that is starting shares the file.
func unlock(file *os.File) error {
	return errors.Join(syscall.Flock(int(file.Fd()), syscall.LOCK_UN), file.Close())
}
