package remote

import (
	"cmp"
	"fmt"

	"github.com/proxyfleet/fleet/discovery/client"
)

// proxyColumn is a column of "get proxies".
type proxyColumn struct {
	title string
	cell  func(client.Proxy) string
	// gone is the cell of a proxy that has disappeared during a watch. Defaults to its last one.
	gone string
	// onlyWide and onlyAll columns need -o wide and --all-namespaces.
	onlyWide, onlyAll bool
	// counter columns change all the time, so a watch prints no row for them.
	counter bool
}

// proxyColumns returns all columns. Scripts rely on their positions, so a new one comes last.
func proxyColumns() []proxyColumn {
	columns := []proxyColumn{
		{title: "NAMESPACE", onlyAll: true, cell: func(p client.Proxy) string { return p.Namespace }},
		{title: "NAME", cell: func(p client.Proxy) string { return p.Name }},
		{title: "PHASE", gone: "-", cell: func(p client.Proxy) string { return p.Phase }},
		{title: "PROVIDER", gone: "-", cell: func(p client.Proxy) string { return cmp.Or(p.Provider, p.Mode) }},
		{title: "ADDRESS", gone: "-", cell: address},
		{title: "LATENCY", gone: "-", cell: latency},
		{title: "LEASES", gone: "-", cell: func(p client.Proxy) string { return fmt.Sprintf("%s/%d", openLeases(p), p.MaxLeases) }},
		{title: "INSTANCE", gone: "-", onlyWide: true, cell: func(p client.Proxy) string { return cmp.Or(p.InstanceID, "-") }},
		{title: "ATTRIBUTES", gone: "-", onlyWide: true, cell: func(p client.Proxy) string { return cmp.Or(formatAttributes(p.Attributes), "-") }},
		{title: "EXIT", gone: "-", onlyWide: true, cell: func(p client.Proxy) string { return cmp.Or(p.Exit, "-") }},
	}
	for i, title := range trafficTitles() {
		columns = append(columns, proxyColumn{title: title, onlyWide: true, counter: true,
			cell: func(p client.Proxy) string { return trafficCells(p.Traffic, p.Traffic.Attempts())[i] }})
	}
	return append(columns,
		proxyColumn{title: "REASON", gone: "no longer listed", cell: why},
	)
}

// shows reports whether the flags ask for a column.
func (q *proxyQuery) shows(c proxyColumn) bool {
	return (!c.onlyWide || q.output == wide) && (!c.onlyAll || q.all)
}

// header returns the titles of the columns that the flags ask for.
func (q *proxyQuery) header(columns []proxyColumn) (titles []string) {
	for _, c := range columns {
		if q.shows(c) {
			titles = append(titles, c.title)
		}
	}
	return titles
}

// item returns the row of a proxy. Its state includes hidden columns, because a watch may print JSON.
func (q *proxyQuery) item(columns []proxyColumn, p client.Proxy) item {
	var state, cells, gone []string
	for _, c := range columns {
		if c.counter && !q.shows(c) {
			continue
		}
		cell := c.cell(p)
		if !c.counter {
			state = append(state, cell)
		}
		if q.shows(c) {
			cells, gone = append(cells, cell), append(gone, cmp.Or(c.gone, cell))
		}
	}
	return item{key: row(p.Namespace, p.Name), name: p.Namespace + "/" + p.Name, state: row(state...), rows: [][]string{cells}, gone: gone}
}
