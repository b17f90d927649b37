package auth_test

import (
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/auth"
	"github.com/proxyfleet/fleet/secret"
)

func TestIdentify(t *testing.T) {
	clients, err := auth.Parse("\ufeff# crawlers\r\nshop gateway one\r\n\n shop\tlease two")
	if err != nil {
		t.Fatal(err)
	}
	unnamed := func() []secret.Text { return []secret.Text{secret.New("two"), secret.New("three"), {}} }
	for token, want := range map[string]string{"one": "shop gateway", "two": "shop lease", "three": " admin", "on": " ", "": " "} {
		c, ok := auth.Identify(token, func() []auth.Client { return clients }, unnamed)
		if got := c.Name + " " + string(c.Role); got != want || ok == (want == " ") {
			t.Errorf("token %q is %q, %v; want %q", token, got, ok, want)
		}
	}
}

func TestParseNamesTheLineAndQuotesNothing(t *testing.T) {
	for _, line := range []string{"sesame", "a sesame read", "a/b read sesame2", "a\x1b[2Jb read sesame2", "b read sesame", "a read sesame\x00"} {
		_, err := auth.Parse("first admin sesame\n" + line)
		if err == nil || !strings.Contains(err.Error(), "line 2") || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestScopesAreDistinctAndFitTheAPI(t *testing.T) {
	seen := map[string]bool{}
	for _, name := range []string{"a", "a/b", "b"} {
		for _, id := range []string{"c", "b/c", strings.Repeat("x", 255), strings.Repeat("x", 256)} {
			scoped := auth.Client{Name: name}.Scope(id)
			if seen[scoped] || len(scoped) > 256 {
				t.Errorf("%s of %s is %q", id, name, scoped)
			}
			seen[scoped] = true
		}
	}
}
