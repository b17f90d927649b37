//go:build !linux

package child

import "os"

func inheritsOrphans() bool { return os.Getpid() == 1 }
