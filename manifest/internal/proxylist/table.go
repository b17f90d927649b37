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

// usualWidth is how many cells of a row need no allocation.
const usualWidth = 16

// column is the meaning of a column. Those that are neither constants nor attributeColumns are ignored.
type column string

const (
	hostColumn      column = "host"
	ipColumn        column = "ip" // beside a host column, it is the exit address
	portColumn      column = "port"
	schemeColumn    column = "scheme"
	typeColumn      column = "type" // a scheme, or a word such as "residential"
	usernameColumn  column = "username"
	passwordColumn  column = "password"
	maxLeasesColumn column = "maxleases"
	rotatingColumn  column = "rotating"
)

// attributeColumns become attributes. Unknown columns do not: attributes are public, and a column may hold a secret.
var attributeColumns = [...]column{"country", "region", "state", "city", "isp", "asn", "vendor", "pool", "tag"}

type attributeValues [len(attributeColumns)]string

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
	header    string
	separator rune
	width     int
	index     map[column]int // of the first column with each meaning
	// attributes are those of earlier rows, by their values. Most rows repeat one.
	attributes map[attributeValues]map[string]string
}

// parseHeader returns nil unless a line is a header: it has a column for the host, and no cell that is a number or a proxy.
func parseHeader(line string) *table {
	if len(line) > maxLine {
		return nil
	}
	separator := ','
	for _, s := range separators {
		if strings.Count(line, string(s)) > strings.Count(line, string(separator)) {
			separator = s
		}
	}
	titles, err := splitRow(make([]string, 0, usualWidth), line, separator)
	if err != nil || slices.ContainsFunc(titles, isData) {
		return nil
	}
	t := &table{header: line, separator: separator, index: map[column]int{}, attributes: map[attributeValues]map[string]string{}}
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

// splitRow splits one line into an empty buffer. A quoted cell cannot span lines, so an unclosed quote costs only its own row.
func splitRow(cells []string, line string, separator rune) ([]string, error) {
	for cell := range strings.SplitSeq(line, string(separator)) {
		cells = append(cells, cell)
	}
	if strings.Contains(line, `"`) && slices.ContainsFunc(cells, func(cell string) bool { return strings.HasPrefix(trim(cell), `"`) }) {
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

// readCells puts the cells of a line into row. Empty cells at its end may be missing, but not the password of a user.
func (t *table) readCells(line string, row map[column]string) error {
	cells, err := splitRow(make([]string, 0, usualWidth), line, t.separator)
	if err != nil {
		return err
	}
	if len(cells) > t.width && strings.Join(cells[t.width:], "") != "" {
		return fmt.Errorf("has %d cells, and the header has %d: put a cell that contains %q in quotes", len(cells), t.width, t.separator)
	}
	for c, i := range t.index {
		if i < len(cells) {
			row[c] = cells[i]
		}
	}
	if _, ok := row[passwordColumn]; !ok && row[usernameColumn] != "" || row[passwordColumn] != "" && !t.has(usernameColumn) {
		return errors.New("needs both columns username and password, even if one is empty")
	}
	return nil
}

func (t *table) parseRow(line string) (fields, error) {
	row := map[column]string{}
	err := t.readCells(line, row)
	if err != nil {
		return fields{}, err
	}
	host := cmp.Or(row[hostColumn], row[ipColumn])
	f := fields{host: host, port: whole(row[portColumn])}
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
	f.maxLeases, f.rotating = whole(row[maxLeasesColumn]), whole(row[rotatingColumn])
	f.attributes = t.attributesOf(row)
	return f, nil
}

// whole removes the fraction with which pandas writes whole numbers, as in 8080.0.
func whole(cell string) string { return strings.TrimSuffix(cell, ".0") }

func (t *table) attributesOf(row map[column]string) map[string]string {
	var values attributeValues
	for i, c := range attributeColumns {
		values[i] = row[c]
	}
	attributes := t.attributes[values]
	if attributes == nil {
		attributes = map[string]string{}
		for i, value := range values {
			if value != "" {
				attributes[string(attributeColumns[i])] = strings.Clone(value) // or it would keep the whole list in memory
			}
		}
		t.attributes[values] = attributes
	}
	return attributes
}
