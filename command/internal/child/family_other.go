//go:build !unix

package child

import "os"

func childrenOf(int) []int  { return nil }
func runs(*os.Process) bool { return false }
func reapOrphans(...int)    {}
