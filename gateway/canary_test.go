package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

func TestCanaryHasALineInTheAccessLog(t *testing.T) {
	var o observer
	virtual(t, func(f *fixture) {
		var canaries atomic.Int32
		for _, name := range []string{"a", "b", "c"} {
			f.proxy(name, f.relayTo(func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case "/":
					canaries.Add(1)
				case "/bad":
					w.WriteHeader(http.StatusForbidden)
				}
			}))
		}
		for i := range 30 {
			f.fetch("", fmt.Sprint("GET http://shop.test/good?", i))
		}
		for i := range 10 {
			f.fetch("", fmt.Sprint("GET http://shop.test/bad?", i))
		}
		f.equal("canary requests", canaries.Load(), 1)
		f.equal("their lines", strings.Count(o.lines.String(), `"canary":true`), 1)
		f.equal("all lines", strings.Count(o.lines.String(), "\n"), 41)
	}, o.observe)
}
