package guides

import (
	"net/url"
	"regexp"
	"testing"
)

// The guide's token becomes the password in the gateway's URL, without escaping.
func TestTokenFitsIntoURL(t *testing.T) {
	t.Parallel()
	export := regexp.MustCompile(`export PROXYFLEET_TOKEN=.*`).FindString(read(t, module+"/docs/one-machine.md"))
	for range 20 {
		if token := run(t, ".", "sh", "-c", export+`; printf %s "$PROXYFLEET_TOKEN"`); len(token) < 32 || url.QueryEscape(token) != token {
			t.Fatalf("the token %q is short, or needs escaping", token)
		}
	}
}
