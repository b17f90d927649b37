package gateway

import (
	"io"
	"net/http"
	"testing"
)

func TestUploadsStayWithinTheBuffer(t *testing.T) {
	for length, fitting := range map[int64]int{-1: 100, 1 << 30: 100, 6400: 1024} {
		var room uploadRoom
		var admitted []*http.Request
		fill := func() {
			for range 2000 {
				r := &http.Request{ContentLength: length, Body: http.NoBody}
				if _, err := room.reserve(r); err == nil {
					admitted = append(admitted, r)
				}
			}
		}
		fill()
		io.ReadAll(admitted[0].Body)
		fill()
		if len(admitted) != fitting+1 {
			t.Errorf("length %d: got %d uploads, want %d and one for the one that has ended", length, len(admitted), fitting)
		}
	}
}
