package crash

import "testing"

func TestCrashes(*testing.T) {
	go panic("last words")
	select {}
}
