package command

import (
	"fmt"
	"strings"
	"testing"
)

func TestLoopbackIsDirectUnlessItIsAllowed(t *testing.T) {
	for allowed, want := range map[string]string{
		"10.0.0.0/8":     "{[localhost db.test] [127.0.0.1/32 ::1/128 127.0.0.0/8]}",
		"127.0.0.5":      "{[localhost db.test] [127.0.0.1/32 ::1/128]}",
		"::1":            "{[db.test] [127.0.0.0/8]}",
		"127.0.0.1:8080": "{[db.test] []}",
		"127.0.0.0/8":    "{[db.test] []}",
	} {
		o := runOptions{direct: []string{"db.test"}, gateway: gatewayFlags{allowed: strings.Fields(allowed)}}
		if got := fmt.Sprint(o.directHosts()); got != want {
			t.Errorf("with %s allowed, %s are direct, want %s", allowed, got, want)
		}
	}
}
