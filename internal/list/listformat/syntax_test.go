package listformat

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The expressions are those by which 0.2.0 reads a line.
func TestLinesKeepTheirMeaning(t *testing.T) {
	const address = `(\[[^\]]+\]|[-\w.]+):(\d+)`
	hostFirst, hostLast := regexp.MustCompile(`^`+address+`(?:/|:([^:]*):(.*))?$`), regexp.MustCompile(`^([^:]*)(?::(.*))?@`+address+`/?$`)
	parts := []string{"h:1", "a.b:80", "[::1]:2", "[]", ":", ":", "@", "@", "/", "-", "_", " ", "ü", "u", "7"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 30_000 {
		var b strings.Builder
		for range random.IntN(7) {
			b.WriteString(parts[random.IntN(len(parts))])
		}
		s := b.String()
		compare := func(old *regexp.Regexp, host string, got ...string) {
			if want := old.FindStringSubmatch(s); (want == nil) != (host == "") || want != nil && !slices.Equal(got, want[1:]) {
				t.Fatalf("%q is %q, want %q", s, got, want)
			}
		}
		first, last := onePort.hostFirst(s), onePort.hostLast(s)
		compare(hostFirst, first.host, first.host, first.port, first.username, first.password)
		compare(hostLast, last.host, last.username, last.password, last.host, last.port)
	}
}
