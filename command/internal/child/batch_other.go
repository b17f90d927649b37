//go:build !windows

package child

import "os/exec"

func checkBatch(string, []string, Environment) error { return nil }
func wrapBatch(*exec.Cmd) error                      { return nil }
