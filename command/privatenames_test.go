package command

import (
	"fmt"
	"testing"

	"github.com/proxyfleet/fleet/command/internal/child"
)

func TestOnlyPrivateNamesInNoProxyAreRefused(t *testing.T) {
	type outcome struct {
		refused bool
		notices int
	}
	refused, noticed, silent := outcome{true, 1}, outcome{false, 1}, outcome{}
	for _, c := range []struct {
		variable, name string
		options        runOptions
		want           outcome
	}{
		{variable: "NO_PROXY=a, Search", name: "search", want: refused},
		{variable: "no_proxy=search:9200", name: "search", want: refused},
		{variable: "no_proxy=db.internal.", name: "db.internal", want: refused},
		{variable: "no_proxy=db.svc.cluster.local", name: "db.svc.cluster.local", want: refused},
		{variable: "no_proxy=search", name: "search", options: runOptions{direct: []string{"search"}}, want: refused},
		{variable: "no_proxy=localhost", name: "localhost", want: refused},
		{variable: "no_proxy=*,.internal,*.internal,internal", name: "wiki.internal", want: noticed},
		{variable: "HOST=search", name: "search", want: noticed},
		{variable: "no_proxy=shop.test", name: "shop.test", want: silent},
		{variable: "no_proxy=test", name: "shop.test", want: silent},
		{variable: "no_proxy=a.local.test", name: "a.local.test", want: silent},
		{variable: "no_proxy=localhost", name: "localhost", options: runOptions{gateway: gatewayFlags{allowed: []string{"127.0.0.1:80"}}}, want: silent},
	} {
		var got outcome
		names := newPrivateNames(child.Environment{c.variable}, c.options.directHosts(), func(string, ...any) { got.notices++ })
		for range 3 {
			got.refused = names.check(c.name) != nil
		}
		if got != c.want {
			t.Errorf("%s with %s: got %+v, want %+v", c.name, c.variable, got, c.want)
		}
	}
}

func TestBrokenLinksDoNotHideTheNoticeOfARefusal(t *testing.T) {
	var got int
	names := newPrivateNames(child.Environment{"no_proxy=host999"}, new(runOptions).directHosts(), func(string, ...any) { got++ })
	for i := range 1000 {
		_ = names.check(fmt.Sprint("host", i))
	}
	if want := maxPrivateNotices + 1; got != want {
		t.Errorf("got %d notices, want %d", got, want)
	}
}
