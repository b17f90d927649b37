package route_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/lease"
)

func TestSignedLinks(t *testing.T) {
	for name, test := range map[string]struct {
		serves    func(proxy, token string) bool
		cooldowns int
	}{
		"are bound to one address":     {func(proxy, token string) bool { return proxy == token }, 0},
		"work at all but a banned one": {func(proxy, _ string) bool { return proxy != "d" }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			eachFront(t, func(f *rig) {
				for proxy := range strings.FieldsSeq("a b c d") {
					f.site(proxy, func(w http.ResponseWriter, r *http.Request) {
						if token := r.URL.Query().Get("token"); token != "" && !test.serves(proxy, token) {
							w.WriteHeader(http.StatusForbidden)
						}
					})
				}
				for i := range 8 {
					f.page(shop(""), "/thumbnails/", i, "?sig=", i)
				}
				for token := range strings.FieldsSeq("a b c") {
					for i := range 12 {
						f.equal("status", f.page(shop(""), fmt.Sprintf("/%s/%d.ts?token=%[1]s", token, i))[:3], "200")
					}
				}
				f.equal("cooldowns", len(f.store.ListCooldowns(lease.CooldownFilter{})), test.cooldowns)
			})
		})
	}
}
