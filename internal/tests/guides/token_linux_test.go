package guides

import (
	"net/url"
	"regexp"
	"testing"
)

// The crawler's token of the guide becomes the password in the gateway's URL, without escaping.
func TestTokenFitsIntoURL(t *testing.T) {
	t.Parallel()
	page := read(t, module+"/docs/operating/one-machine.md")
	contains(t, page, "gateway $CRAWLER_TOKEN", ":$CRAWLER_TOKEN@")
	assignment := regexp.MustCompile(`CRAWLER_TOKEN=.*`).FindString(page)
	for range 20 {
		if token := run(t, ".", "sh", "-c", assignment+`; printf %s "$CRAWLER_TOKEN"`); len(token) < 32 || url.QueryEscape(token) != token {
			t.Fatalf("the token %q is short, or needs escaping", token)
		}
	}
}
