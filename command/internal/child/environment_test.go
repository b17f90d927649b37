package child

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestNoInheritedVariableBypassesTheProxy(t *testing.T) {
	inherited := Environment{"no_proxy=a", "No_Proxy=*", "NO_PROXY=", "Https_Proxy=old", "ALL_PROXY=old", "NODE_USE_ENV_PROXY=0", "HOME=/",
		"npm_config_noproxy=*", "NPM_CONFIG_PROXY=old", "npm_config_https_proxy=old"}
	if got, want := inherited.Exemptions(), []string{"no_proxy=a", "No_Proxy=*"}; !slices.Equal(got, want) {
		t.Errorf("exemptions are %q, want %q", got, want)
	}
	others := slices.DeleteFunc(inherited.WithProxy("new"), func(v string) bool { return strings.HasSuffix(v, "=new") })
	if want := []string{"HOME=/", "NODE_USE_ENV_PROXY=1"}; !slices.Equal(others, want) {
		t.Errorf("beside the new proxy there is %q, want %q", others, want)
	}
}

func TestBundleKeepsInheritedRoots(t *testing.T) {
	block := func(kind, content string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte(content)}))
	}
	write := func(text string) string {
		path := filepath.Join(t.TempDir(), "roots.pem")
		testenv.Check(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	a, b, c := block("CERTIFICATE", "a"), block("CERTIFICATE", "b"), block("CERTIFICATE", "c")
	roots, err := Environment{
		"SSL_CERT_FILE=" + write(block("PRIVATE KEY", "key")+a), "REQUESTS_CA_BUNDLE=" + filepath.Dir(write(a+b)),
		"CURL_CA_BUNDLE=/missing", "NIX_SSL_CERT_FILE=" + write(c),
	}.Roots()
	if err == nil || !strings.Contains(err.Error(), "CURL_CA_BUNDLE") {
		t.Errorf("the missing file is not named: %v", err)
	}
	t.Setenv("TMPDIR", t.TempDir())
	path, err := roots.WriteTemp()
	testenv.Check(t, err)
	if got, _ := os.ReadFile(path); string(got) != a+b+c {
		t.Errorf("want each certificate once and no key, got:\n%s", got)
	}
}
