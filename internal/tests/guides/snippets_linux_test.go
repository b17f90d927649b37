package guides

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// snippetContext declares what the snippets take for granted.
const snippetContext = `package snippets

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/proxyfleet/fleet"
	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/leasehttp"
	"github.com/proxyfleet/fleet/proxyclient"
	"github.com/proxyfleet/fleet/service"
)

var (
	ctx       context.Context
	urls      []string
	store     fleet.Store
	providers map[string]fleet.Provider
	stopped   chan error
	s         *service.Service

	_ = []any{tls.Config{}, net.Listen, http.Get, os.Exit, time.Now, gateway.New, health.New, lease.NewMemory, leasehttp.New, proxyclient.New}
)
`

// The Go snippets of the README and of the page on Go compile. Those that declare a function are parts of whole programs.
func TestSnippetsCompile(t *testing.T) {
	testenv.Long(t)
	var source strings.Builder
	source.WriteString(snippetContext)
	for _, page := range []string{"README.md", "docs/guides/go.md"} {
		text, err := os.ReadFile(filepath.Join(module, page))
		testenv.Check(t, err)
		blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(text), -1)
		if len(blocks) == 0 {
			t.Fatalf("%s has no snippets", page)
		}
		for _, block := range blocks {
			if strings.HasPrefix(block[1], "type ") {
				source.WriteString(block[1])
			} else if !strings.HasPrefix(block[1], "func ") {
				fmt.Fprintf(&source, "\nfunc _() error {\n%s\nreturn nil\n}\n", block[1])
			}
		}
	}
	path := filepath.Join(t.TempDir(), "snippets.go")
	testenv.Check(t, os.WriteFile(path, []byte(source.String()), 0o600))
	run(t, module, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", path)
}
