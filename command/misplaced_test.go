package command

import (
	"strings"
	"testing"
)

func TestMisplacedURLIsRefusedUnseen(t *testing.T) {
	for _, line := range []string{
		"validate -f URL", "validate --proxies a --state URL", "validate --proxies a --secrets-dir=URL", "validate --proxies a --proxies-refresh URL",
		"validate URL", "check URL", "backup URL", "get proxies --token-file URL", "get URL",
	} {
		for _, url := range []string{"http://bob:sesame@proxy.example:3128", "proxy.example:3128:bob:sesame", "https://vendor.example/list?key=sesame"} {
			var out strings.Builder
			code := Program{}.Run(t.Context(), strings.Fields(strings.Replace(line, "URL", url, 1)), &out, &out)
			if code != 2 || strings.Contains(out.String(), "sesame") {
				t.Errorf("%s with %s: exit code %d and %s", line, url, code, &out)
			}
		}
	}
}
