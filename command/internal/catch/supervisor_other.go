//go:build !linux

package catch

import "errors"

func check() error { return errors.New("it needs Linux") }

func supervise(*Catcher, func()) error { return check() }
