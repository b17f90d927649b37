package forward

import (
	"bufio"
	"bytes"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Any path leaves as it came, however the request is split into reads.
func FuzzTarget(f *testing.F) {
	for size := range uint8(30) {
		f.Add("/a%2f|%zz_ä?%=%", size)
	}
	f.Fuzz(func(t *testing.T, path string, size uint8) {
		if strings.ContainsFunc(path, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
			return
		}
		want := "GET http://a/" + path + " HTTP/1.1\r\n"
		sent := []byte(want + "Referer: http://a/%\r\n\r\n")
		var line requestLine
		for part := range slices.Chunk(sent, int(size)+1) {
			line.mask(part)
		}
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(sent)))
		if err != nil || !line.restore(r) {
			t.Fatalf("%q is refused: %v", want, err)
		}
		keepTarget(r.URL, r)
		var got strings.Builder
		if err := r.WriteProxy(&got); err != nil || !strings.HasPrefix(got.String(), want) || r.Referer() != "http://a/%" {
			t.Errorf("%q leaves as %q, %v", want, got.String(), err)
		}
	})
}

func TestMaskedHeaderIsNoticed(t *testing.T) {
	var line requestLine
	line.mask([]byte("SEE http://a/%20\r\n\r\n"))
	if line.restore(&http.Request{RequestURI: "http://b/"}) {
		t.Error("a request with a changed header is accepted")
	}
}
