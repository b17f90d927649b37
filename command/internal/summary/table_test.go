package summary

import (
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/traffic"
)

func TestLongNamesStayDistinct(t *testing.T) {
	long := strings.Repeat("x", 60)
	if got := printed(Crawl{Targets: []traffic.Row{{Name: long + ".com"}, {Name: long + ".org"}}}); !strings.Contains(got, ".org") {
		t.Errorf("got:\n%s", got)
	}
}
