package route_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// halfBanned has eight proxies, of which the site denies every other one.
func (f *rig) halfBanned() {
	for i, name := range strings.Fields("a b c d e f g h") {
		f.site(name, status([]int{http.StatusForbidden, http.StatusOK}[i%2]))
	}
}

// Git sends a GET, and then a POST that cannot be repeated.
func TestPOSTAfterAGETAvoidsBannedAddresses(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.halfBanned()
		for i := range 12 {
			f.send(shop(""), http.MethodGet, fmt.Sprint("/refs/", i))
			if got := f.send(shop(""), http.MethodPost, fmt.Sprint("/pack/", i)); !strings.HasPrefix(got, "200") {
				f.Errorf("POST %d gets %s", i, got)
			}
		}
	})
}

func TestCrawlOfPOSTsUsesEveryGoodAddress(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.halfBanned()
		last := map[string]int{}
		for i := range 160 {
			if got := f.send(shop(""), http.MethodPost, fmt.Sprint("/", i)); i >= 120 {
				last[got]++
			}
		}
		f.equal("the last answers", fmt.Sprint(last), "map[200 b:10 200 d:10 200 f:10 200 h:10]")
	})
}
