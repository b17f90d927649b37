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
	// Entries counts those of the list in use.
	Entries int `json:"entries"`
	// Ready counts the entries that can be leased.
	Ready int `json:"ready"`
	// Leaving counts the proxies that the list no longer has.
	Leaving int `json:"leaving"`
	// LastSuccess is when the list in use was last known to be current.
	LastSuccess proxy.Time `json:"lastSuccess,omitzero"`
	// Problem is why the latest list is not in use, or empty.
	Problem string `json:"problem,omitempty"`
	// Warnings are the first ten about the list in use.
	Warnings []string `json:"warnings,omitempty"`
}

func (a *api) listSources(w http.ResponseWriter, _ *http.Request) error {
	statuses := a.sources()
	list := sourceList{Rows: []sourceRow{}, Count: len(statuses)}
	for _, k := range slices.SortedFunc(maps.Keys(statuses), proxy.Key.Compare) {
		s := statuses[k]
		list.Rows = append(list.Rows, sourceRow{k.Namespace, k.Name, s.Entries, s.Ready, s.Leaving, s.LastSuccess, s.Problem, s.Warnings})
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
