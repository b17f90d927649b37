package command

import (
	"errors"
	"testing"
)

func TestDownErrorNamesFlags(t *testing.T) {
	got := downError{errors.New("call Down with the StateFile or Store, or with Config.Adopt; choose another Config.Fleet")}.Error()
	if want := "run down with the state file, or with --adopt; choose another fleetID"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
