package route_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/lease"
)

// redirecting is a site whose /start leads to /end, and whose /away leads to /end of another host.
func redirecting(w http.ResponseWriter, r *http.Request) {
	if to, ok := map[string]string{"/start": "/end", "/away": "http://files.test/end"}[r.URL.Path]; ok {
		http.Redirect(w, r, to, http.StatusFound)
	}
}

func TestRedirectIsFollowedFromItsAddress(t *testing.T) {
	for name, test := range map[string]struct {
		between func(*rig)
		client  string
		same    bool
	}{
		"at once":                 {func(*rig) {}, "", true},
		"after other requests":    {func(f *rig) { f.get(shop("")) }, "", true},
		"after 9 s":               {func(*rig) { advance(9 * time.Second) }, "", true},
		"after 11 s":              {func(*rig) { advance(11 * time.Second) }, "", false},
		"a second time":           {func(f *rig) { f.page(shop(""), "/end") }, "", false},
		"by another client":       {func(*rig) {}, "other", false},
		"through a banned proxy":  {func(f *rig) { f.reportOn("a", lease.Report{Outcome: lease.Banned}) }, "", false},
		"through a resting proxy": {func(f *rig) { f.reportOn("a", lease.Report{Outcome: lease.RateLimited, Detected: true}) }, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			eachFront(t, func(f *rig) {
				for _, name := range []string{"a", "b", "c"} {
					f.site(name, redirecting)
				}
				f.equal("redirect", f.page(shop(""), "/start"), "302 a")
				test.between(f)
				r := shop("")
				r.Client = test.client
				var answer string
				f.equal("wait", took(func() { answer = f.page(r, "/end") }), "0s")
				f.equal("status", answer[:3], "200")
				f.equal(answer+" is of the same proxy", answer == "200 a", test.same)
			})
		})
	}
}

func TestRedirectToAnotherHostKeepsItsAddress(t *testing.T) {
	eachFront(t, func(f *rig) {
		for _, name := range []string{"a", "b", "c"} {
			f.site(name, redirecting)
		}
		f.equal("redirect", f.page(via("c", shop("")), "/away"), "302 c")
		f.equal("page", f.page(to("files.test", ""), "/end"), "200 c")
	})
}

func TestRedirectKeepsTheExitOfRotatingProxy(t *testing.T) {
	eachFront(t, func(f *rig) {
		var logins recording.Events
		f.site("a", func(w http.ResponseWriter, r *http.Request) {
			logins.Add(r.Header.Get("Proxy-Authorization"))
			redirecting(w, r)
		}, rotating)
		for path := range strings.FieldsSeq("/start /end /end") {
			f.page(shop(""), path)
		}
		if all := logins.Take(); len(all) != 3 || all[0] != all[1] || all[1] == all[2] {
			f.Errorf("logins %q, want one twice and then another", all)
		}
	})
}
