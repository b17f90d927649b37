package kubernetes

import (
	"regexp"
	"testing"

	"github.com/proxyfleet/fleet/api/v1alpha1"
)

func TestHelpOfCRDsNamesEachKind(t *testing.T) {
	kinds := regexp.MustCompile(`(?m)^    kind: (\w+)$`).FindAllStringSubmatch(string(v1alpha1.CRDs()), -1)
	if len(kinds) == 0 {
		t.Fatal("the definitions have no kinds")
	}
	for _, kind := range kinds {
		if !regexp.MustCompile(`\b` + kind[1] + `\b`).MatchString(newCRDs().Long) {
			t.Errorf("the help lacks %s", kind[1])
		}
	}
}
