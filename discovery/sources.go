package discovery

import (
	"maps"
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/proxy"
)

const maxSourceRows = 50

// sourceList is the answer of /v1/sources, and a section of the fleet's page.
type sourceList struct {
	Rows  []sourceRow `json:"sources"`
	Count int         `json:"count"`
}

type sourceRow struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	listsource.Status
	State string `json:"-"`
	Tone  string `json:"-"`
}

func (a *api) listSources(w http.ResponseWriter, _ *http.Request) error {
	writeJSON(w, http.StatusOK, a.sources())
	return nil
}

func (a *api) sourceTable() sourceList {
	list := a.sources()
	list.Rows = list.Rows[:min(list.Count, maxSourceRows)]
	return list
}

func (a *api) sources() sourceList {
	var statuses map[proxy.Key]listsource.Status
	if a.ProxySources != nil {
		statuses = a.ProxySources()
	}
	list := sourceList{Rows: []sourceRow{}, Count: len(statuses)}
	for _, k := range slices.SortedFunc(maps.Keys(statuses), proxy.Key.Compare) {
		state, like := sourceState(statuses[k])
		list.Rows = append(list.Rows, sourceRow{k.Namespace, k.Name, statuses[k], state, tone(string(like))})
	}
	return list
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
