package page

import (
	"maps"
	"slices"

	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/proxy"
)

const maxSourceRows = 50

// sourceTable is the section of the sources on the fleet's page.
type sourceTable struct {
	Rows  []shownSource
	Count int
}

type shownSource struct {
	Namespace, Name string
	listsource.Status
	State, Tone string
}

func (f *Fleet) sourceTable() sourceTable {
	t := sourceTable{Count: len(f.Sources)}
	for _, k := range firstN(slices.SortedFunc(maps.Keys(f.Sources), proxy.Key.Compare), maxSourceRows) {
		state, like := sourceState(f.Sources[k])
		t.Rows = append(t.Rows, shownSource{k.Namespace, k.Name, f.Sources[k], state, tone(string(like))})
	}
	return t
}

// sourceState sums a source up in a word, and returns the phase that has the same colour.
func sourceState(s listsource.Status) (state string, like proxy.Phase) {
	switch {
	case s.Problem != "":
		return "Failing", proxy.Unhealthy
	case s.Entries > 0:
		return "Current", proxy.Ready
	case s.Leaving > 0:
		return "Deleting", proxy.Deleting
	}
	return "Reading", proxy.Provisioning
}
