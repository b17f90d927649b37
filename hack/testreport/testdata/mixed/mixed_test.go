package mixed

import (
	"os"
	"testing"
)

func TestPasses(t *testing.T) { t.Log("chatter") }
func TestFails(t *testing.T)  { t.Error("wrong answer") }

func TestSkips(t *testing.T) {
	t.Log("chatter")
	t.Skip("install squid")
}

func TestRunsOnce(t *testing.T) {
	if os.Getenv("HAS_RUN") != "" {
		t.Skip("chatter")
	}
	os.Setenv("HAS_RUN", "yes")
}
