package boltlog_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/boltlog"
)

// TestMigration opens a file of the first release, and stores a field of format 2 in it.
func TestMigration(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// update returns the records of a file, and then appends some.
	update := func(path string, more ...lease.Record) (records []lease.Record) {
		log, err := boltlog.Open(boltlog.Config{Path: path})
		check(err)
		check(log.Load(func(r lease.Record) error { records = append(records, r); return nil }))
		log.Append(more...)
		check(log.Close())
		return records
	}
	released, err := os.ReadFile("../../cmd/proxyfleet/testdata/released/fleet.leases.db")
	check(err)
	path := filepath.Join(t.TempDir(), "leases.db")
	check(os.WriteFile(path, released, 0o600))

	added := lease.Record{Key: "a", Outcome: lease.Banned} // sorts first
	old := update(path, added)
	if len(old) == 0 {
		t.Fatal("the records of format 1 are lost")
	}
	if diff := cmp.Diff(append([]lease.Record{added}, old...), update(path)); diff != "" {
		t.Errorf("records (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(old, update(path+".format1")); diff != "" {
		t.Errorf("records of the copy (-want +got):\n%s", diff)
	}
}
