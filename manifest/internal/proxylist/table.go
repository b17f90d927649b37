package proxylist

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

const separators = ",;\t|"

// column is the meaning of a column. Those that are neither constants nor attributeColumns are ignored.
type column string

const (
	hostColumn     column = "host"
	ipColumn       column = "ip" // beside a host column, it is the exit address
	portColumn     column = "port"
	schemeColumn   column = "scheme"
	typeColumn     column = "type" // a scheme, or a word such as "residential"
	usernameColumn column = "username"
	passwordColumn column = "password"
)

// attributeColumns become attributes. Unknown columns do not: attributes are public, and a column may hold a secret.
var attributeColumns = [...]column{"country", "region", "state", "city", "isp", "asn", "vendor", "pool", "tag"}

// columnOf returns the meaning of a title. It ignores case, punctuation and the prefix "proxy".
func columnOf(title string) column {
	words := strings.FieldsFunc(strings.ToLower(title), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	if len(words) == 0 {
		return ""
	}
	switch name := strings.TrimPrefix(strings.Join(words, ""), "proxy"); name {
	case "", "host", "hostname", "address", "server", "endpoint", "url":
		return hostColumn
	case "ip", "ipaddress":
		return ipColumn
	case "protocol":
		return schemeColumn
	case "user", "login":
		return usernameColumn
	case "pass", "passwd", "pwd":
		return passwordColumn
	case "countrycode":
		return "country"
	default:
		return column(name)
	}
}

// table is the header of CSV.
type table struct {
	separator rune
	width     int
	index     map[column]int // of the first column with each meaning
}

// parseHeader returns nil unless a line is a header: it has a column for the host, and no cell that is a number or a proxy.
func parseHeader(line string) *table {
	t := &table{separator: ',', index: map[column]int{}}
	for _, s := range separators {
		if strings.Count(line, string(s)) > strings.Count(line, string(t.separator)) {
			t.separator = s
		}
	}
	titles, err := splitRow(line, t.separator)
	if err != nil || slices.ContainsFunc(titles, isData) {
		return nil
	}
	for i, title := range slices.Backward(titles) {
		t.index[columnOf(title)] = i
	}
	if t.width = len(titles); !t.has(hostColumn) && !t.has(ipColumn) {
		return nil
	}
	return t
}

func isData(cell string) bool {
	number := cell[strings.LastIndexByte(cell, ':')+1:]
	return number != "" && strings.Trim(number, "0123456789./") == "" || strings.Count(cell, ":") > 1
}

// isNumberedHeader reports whether a line that begins with # is a header whose first column numbers the rows.
func isNumberedHeader(line string) bool {
	return strings.IndexAny(strings.TrimLeft(line, `#"`), separators) == 0 && parseHeader(line) != nil
}

func (t *table) has(c column) bool {
	_, ok := t.index[c]
	return ok
}

// splitRow splits one line. A quoted cell cannot span lines, so an unclosed quote costs only its own row.
func splitRow(line string, separator rune) ([]string, error) {
	cells := strings.Split(line, string(separator))
	if slices.ContainsFunc(cells, func(cell string) bool { return strings.HasPrefix(trim(cell), `"`) }) {
		r := csv.NewReader(strings.NewReader(strings.TrimRight(line, " ")))
		r.Comma, r.TrimLeadingSpace = separator, separator != '\t'
		var err error
		if cells, err = r.Read(); err != nil {
			return nil, errors.New(`has a misplaced quote: a quoted cell must end on its line, and a quote within it is written as ""`)
		}
	}
	for i := range cells {
		cells[i] = trim(cells[i])
	}
	return cells, nil
}

// cells returns the cells of a row by column. Empty cells at its end may be missing, but not the password of a user.
func (t *table) cells(line string) (map[column]string, error) {
	cells, err := splitRow(line, t.separator)
	if err != nil {
		return nil, err
	}
	if len(cells) > t.width && strings.Join(cells[t.width:], "") != "" {
		return nil, fmt.Errorf("has %d cells, and the header has %d: put a cell that contains %q in quotes", len(cells), t.width, t.separator)
	}
	row := map[column]string{}
	for c, i := range t.index {
		if i < len(cells) {
			row[c] = cells[i]
		}
	}
	if _, ok := row[passwordColumn]; !ok && row[usernameColumn] != "" || row[passwordColumn] != "" && !t.has(usernameColumn) {
		return nil, errors.New("needs both columns username and password, even if one is empty")
	}
	return row, nil
}

func (t *table) parseRow(line string) (fields, error) {
	row, err := t.cells(line)
	if err != nil {
		return fields{}, err
	}
	host := cmp.Or(row[hostColumn], row[ipColumn])
	f := fields{host: host, port: strings.TrimSuffix(row[portColumn], ".0")} // pandas writes 8080.0
	if f.port == "" || strings.Contains(host, ":") && hostRank(host) != ipAddress {
		if f, err = parseAddress(host); err != nil {
			return fields{}, err
		}
	}
	f.scheme = cmp.Or(f.scheme, row[schemeColumn])
	if kind := strings.ToLower(row[typeColumn]); strings.HasPrefix(kind, "http") || strings.HasPrefix(kind, "socks") {
		f.scheme = cmp.Or(f.scheme, kind)
	}
	f.username, f.password = cmp.Or(row[usernameColumn], f.username), cmp.Or(row[passwordColumn], f.password)
	f.attributes = map[string]string{}
	for _, c := range attributeColumns {
		if row[c] != "" {
			f.attributes[string(c)] = row[c]
		}
	}
	return f, nil
}
