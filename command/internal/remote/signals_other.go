//go:build !unix

package remote

import "os"

func forwardedSignals() []os.Signal { return []os.Signal{os.Interrupt} }

// fromTerminal reports true: the console sends Ctrl-C to all of its processes.
func fromTerminal(os.Signal) bool { return true }
