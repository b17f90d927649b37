//go:build !linux && !darwin

package console

// inLineMode reports true, because the mode is unknown here.
func inLineMode(int) bool { return true }
