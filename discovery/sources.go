package discovery

import (
	"maps"
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/proxy"
)

// sourceList is the answer of /v1/sources.
type sourceList struct {
	Rows  []sourceRow `json:"sources"`
	Count int         `json:"count"`
}

type sourceRow struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	listsource.Status
}

func (a *api) listSources(w http.ResponseWriter, _ *http.Request) error {
	statuses := a.sources()
	list := sourceList{Rows: []sourceRow{}, Count: len(statuses)}
	for _, k := range slices.SortedFunc(maps.Keys(statuses), proxy.Key.Compare) {
		list.Rows = append(list.Rows, sourceRow{k.Namespace, k.Name, statuses[k]})
	}
	writeJSON(w, http.StatusOK, list)
	return nil
}

func (a *api) sources() map[proxy.Key]listsource.Status {
	if a.ProxySources == nil {
		return nil
	}
	return a.ProxySources()
}
