package check

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"

	"github.com/proxyfleet/fleet/command/internal/table"
	"github.com/proxyfleet/fleet/health"
	"github.com/proxyfleet/fleet/proxylist"
)

type report struct {
	Rows    []row `json:"proxies"`
	Count   int   `json:"count"`
	Working int   `json:"working"`
	Exits   int   `json:"exits,omitempty"`

	withExits bool
}

type row struct {
	Line          int          `json:"line"`
	Name          string       `json:"name"`
	Proxy         string       `json:"proxy"`
	OK            bool         `json:"ok"`
	Cause         health.Party `json:"cause,omitempty"`
	Message       string       `json:"message,omitempty"`
	LatencyMillis int64        `json:"latencyMillis"`
	Exit          string       `json:"exit,omitempty"`
	DuplicateOf   string       `json:"duplicateOf,omitempty"`

	entry *proxylist.Entry
}

func newReport(entries []proxylist.Entry, results []health.Result, withExits bool) *report {
	r := &report{Rows: make([]row, len(entries)), Count: len(entries), withExits: withExits}
	byExit := map[string]*row{}
	for i, result := range results {
		e, current := &entries[i], &r.Rows[i]
		*current = row{
			entry: e, Line: e.Line, Name: e.Name, Proxy: e.Scheme + "://" + net.JoinHostPort(e.Host, strconv.Itoa(e.Port)),
			OK: result.OK, Cause: result.Party, Message: result.Message, LatencyMillis: result.Latency.Milliseconds(), Exit: result.Exit,
		}
		if !result.OK {
			continue
		}
		r.Working++
		if first := byExit[result.Exit]; first != nil {
			current.DuplicateOf, current.Message = first.Name, fmt.Sprintf("same exit as %s in line %d", first.Proxy, first.Line)
		} else if result.Exit != "" {
			byExit[result.Exit] = current
		}
	}
	r.Exits = len(byExit)
	return r
}

func (r *report) summary() string {
	text := fmt.Sprintf("working: %d of %d", r.Working, r.Count)
	switch {
	case r.Exits > 0:
		text += fmt.Sprintf(", distinct exits: %d", r.Exits)
	case r.withExits && r.Working > 0:
		text += "; --exit-url did not answer with an IP address"
	}
	return text
}

// printerOf returns nil for an unknown format.
func printerOf(format string) func(*report, io.Writer) error {
	return map[string]func(*report, io.Writer) error{"table": (*report).printTable, "json": (*report).printJSON, "list": (*report).printList}[format]
}

func (r *report) printTable(w io.Writer) error {
	cells := func(exit, detail string, first ...string) []string {
		if r.withExits {
			first = append(first, cmp.Or(exit, "-"))
		}
		return append(first, cmp.Or(detail, "-"))
	}
	var rows [][]string
	for _, p := range r.Rows {
		result := "ok"
		if !p.OK {
			result = "failed: " + string(p.Cause)
		}
		rows = append(rows, cells(p.Exit, p.Message, strconv.Itoa(p.Line), p.Proxy, result, fmt.Sprintf("%dms", p.LatencyMillis)))
	}
	t := table.Table{Screen: table.ScreenOf(w), Layout: table.Layout{
		Header: cells("EXIT", "DETAIL", "LINE", "PROXY", "RESULT", "LATENCY"),
		Minor:  []string{"LATENCY"}, // LINE tells entries with one address apart
		Prose:  []string{"DETAIL"},
		Wrap:   true,
	}}
	return t.Print(w, rows)
}

func (r *report) printJSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(r)
}

func (r *report) printList(w io.Writer) error {
	buffer := bufio.NewWriter(w)
	for _, p := range r.Rows {
		if p.OK {
			fmt.Fprintln(buffer, p.entry.RevealURL())
		}
	}
	return buffer.Flush()
}
