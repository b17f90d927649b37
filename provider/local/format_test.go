package local

import (
	"reflect"
	"slices"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// fieldsOfVersion are those of the files of instances, by the version that the files name.
var fieldsOfVersion = map[int][]string{
	1: {
		".address struct", ".created struct", ".fleet string", ".hash string", ".incarnation string", ".login.hash[] uint8", ".login.iterations int",
		".login.salt[] uint8", ".name string", ".port int", ".uid string", ".version int",
	},
}

func TestRecordVersion(t *testing.T) {
	if got := testenv.JSONFields(reflect.TypeFor[record]()); !slices.Equal(got, fieldsOfVersion[recordVersion]) {
		t.Errorf("records have the fields %q, which are not those of version %d: raise the version, and read the earlier ones", got, recordVersion)
	}
}
