package command

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/auth"
)

func TestClientsFileIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, log := filepath.Join(t.TempDir(), "clients"), slog.New(slog.DiscardHandler)
		if _, err := followClients(path, false, log); err == nil {
			t.Error("the only file of tokens may be missing")
		}
		current, err := followClients(path, true, log)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range [][2]string{{"a admin x", "admin"}, {"a read x", "read"}, {"a typo x", "read"}, {"# a read x", ""}} {
			if err := os.WriteFile(path, []byte(step[0]), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(tokenMaxAge)
			if c, _ := auth.Identify("x", current.Get, nil); string(c.Role) != step[1] {
				t.Errorf("after %q the role is %q, want %q", step[0], c.Role, step[1])
			}
		}
	})
}
