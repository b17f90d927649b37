package listformat

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	maxDepth    = 12      // of the values around the entries; each level reads its text again
	maxEnvelope = 100_000 // fields of those values
)

var (
	// groupKey matches keys that divide one list: IDs and the codes of countries. Other keys may be "active" and "expired".
	groupKey = regexp.MustCompile(`^([A-Z]{2}|([A-Za-z]+[-_])?\d+|[-\w]*\d[-\w]*\d[-\w]*)$`)
	// pagingKey matches the normalized keys of links and of metadata, which may look like proxies.
	pagingKey = regexp.MustCompile(`^(next|prev|previous|first|last|self)(page)?(url|uri|link|href)?$|^(meta(data)?|pagination|paging|links)$`)

	errSeveral = errors.New("is JSON with several arrays of proxies, or several objects of them: keep the one that is meant")
)

// group is an array of entries, or the entries that are the values of one object.
type group struct {
	value
	// path has the keys that lead to the group, without those that divide one list.
	path   string
	keyed  []value // nil for an array
	hasIDs bool
	depth  int
}

func (g group) entries(yield func(value) bool) {
	if g.keyed != nil {
		slices.Values(g.keyed)(yield)
	} else {
		g.members()(yield)
	}
}

// envelope is what the values around the entries hold.
type envelope struct {
	groups []group
	others []group // arrays whose elements are no entries
	// portless is the first array or object with a host but no port. Without groups, its warnings name the cause.
	portless []group
	fields   int
}

// openEnvelope finds the groups of entries in a document. It returns none if the document may be one entry.
func openEnvelope(root value) (_ []group, p Paging, err error) {
	var e envelope
	if root.text[0] == '[' {
		e.addArray(root, "", 1)
	} else {
		p = e.search(root, "", 1)
	}
	if len(e.groups) == 0 {
		p.add(e.searchOthers())
	}
	groups := e.choose(root)
	switch {
	case e.fields > maxEnvelope:
		err = fmt.Errorf("is JSON with more than %d fields beside the proxies: put the proxies into an array", maxEnvelope)
	case slices.ContainsFunc(groups, func(g group) bool { return g.path != groups[0].path }) &&
		slices.ContainsFunc(groups, func(g group) bool { return !isScheme(g.key) }):
		err = errSeveral
	}
	return groups, p, err
}

// choose prefers arrays, and then objects with IDs, because a single object beside them may be the address of the API.
func (e *envelope) choose(root value) []group {
	if arrays := e.where(func(g group) bool { return g.keyed == nil }); len(arrays) > 0 {
		return arrays
	}
	if root.text[0] == '{' && root.isEntry() {
		return nil
	}
	if withIDs := e.where(func(g group) bool { return g.hasIDs }); len(withIDs) > 0 {
		return withIDs
	}
	if root.text[0] == '[' && len(e.groups) == 0 {
		return []group{{value: root}}
	}
	if len(e.groups) == 0 {
		return e.portless
	}
	return e.groups
}

func (e *envelope) where(keep func(group) bool) []group {
	return slices.DeleteFunc(slices.Clone(e.groups), func(g group) bool { return !keep(g) })
}

// search adds the groups in an object, and returns what it says of further pages.
func (e *envelope) search(object value, path string, depth int) (p Paging) {
	own, others := group{value: object, path: path}, 0
	for v := range object.members() {
		if entry, ok := v.keyedEntry(); ok {
			own.keyed, own.hasIDs = append(own.keyed, entry), own.hasIDs || hasDigit(v.key)
			continue
		}
		if e.fields++; e.fields > maxEnvelope {
			return p
		}
		others++
		e.notePortless(v, group{value: object, keyed: []value{v}})
		p.add(e.searchField(v, path, depth))
	}
	// Without IDs, a string beside other fields is more likely a message that names a host.
	if own.hasIDs || len(own.keyed) > 0 && (others == 0 || own.keyed[0].text[0] == '{') {
		e.groups = append(e.groups, own)
	}
	return p
}

// searchField is search for a field that is no entry.
func (e *envelope) searchField(v value, path string, depth int) (p Paging) {
	switch before := len(e.groups); {
	case v.text[0] == '[':
		e.addArray(v, below(path, v.key), depth+1)
		p.readLinks(v)
	case v.text[0] != '{':
		p.read(v.key, v.cell())
	case depth < maxDepth:
		p = e.search(v, below(path, v.key), depth+1).under(normalize(v.key))
		if len(e.groups) == before && isAboutAccount(normalize(v.key)) {
			return Paging{}
		}
		p.readLink(v)
	}
	return p
}

func (e *envelope) addArray(array value, path string, depth int) {
	if array.holdsEntries() {
		e.groups = append(e.groups, group{value: array, path: path})
	} else if depth < maxDepth {
		e.others = append(e.others, group{value: array, path: path, depth: depth})
	}
}

// searchOthers looks for groups within the elements of arrays, such as orders that each have proxies.
func (e *envelope) searchOthers() (p Paging) {
	for len(e.others) > 0 { // the search appends to it
		array := e.others[0]
		e.others = e.others[1:]
		for v := range array.members() {
			if v.isEntry() { // an array of entries, whose first ones are unreadable
				break
			}
			e.notePortless(v, array)
			before := len(e.groups)
			if e.fields++; e.fields > maxEnvelope {
				return p
			}
			if inner := e.searchField(v, array.path, array.depth); len(e.groups) > before {
				p.add(inner)
			}
		}
	}
	return p
}

// notePortless keeps the group of a value that lacks only a port.
func (e *envelope) notePortless(v value, g group) {
	if e.portless != nil || v.text[0] != '{' || len(v.text) > maxObject {
		return
	}
	if _, err := parseObject(v.text); errors.Is(err, errNoPort) {
		e.portless = []group{g}
	}
}

// below returns the path of a field.
func below(path, key string) string {
	if key = key[:min(len(key), 64)]; isScheme(key) || groupKey.MatchString(key) {
		key = ""
	}
	return path + "/" + key
}

func isAboutAccount(key string) bool {
	return accountKey.MatchString(key) && !positionKey.MatchString(key)
}

func hasDigit(s string) bool { return strings.ContainsAny(s, "0123456789") }

// holdsEntries reports whether one of the first elements of an array is a proxy.
func (v value) holdsEntries() bool {
	tries := 10
	for element := range v.members() {
		if element.isEntry() {
			return true
		}
		if tries--; tries == 0 {
			break
		}
	}
	return false
}

func (v value) isEntry() bool {
	_, err := v.line().fields()
	return err == nil
}

// keyedEntry returns the entry that a field of an object is, if it is one. Under an ID, so is an object with a host that cannot
// be read, which then gets its warning.
func (v value) keyedEntry() (_ value, ok bool) {
	if len(v.key)+len(v.text) > maxObject || pagingKey.MatchString(normalize(v.key)) {
		return v, false
	}
	if v.text[0] != '{' {
		return v, v.text[0] == '"' && v.isKeyedLine()
	}
	switch _, err := parseObject(v.text); {
	case errors.Is(err, errNoHost):
		return v.underAddress()
	case hasDigit(v.key):
		return v, err == nil || !v.wrapsEntries()
	default:
		return v, err == nil && !v.wrapsEntries()
	}
}

// isKeyedLine reports whether a string is a proxy. Only under an ID may it have a remark, or a host without a dot.
func (v value) isKeyedLine() bool {
	f, err := parseAddress(v.cell())
	return err == nil && hostRank(f.host) >= domainName || groupKey.MatchString(v.key) && hasDigit(v.key) && isProxy(v.cell())
}

// isProxy reports whether a line has a valid host and port, as a time of day has not.
func isProxy(line string) bool {
	_, err := Line{text: line}.Entry("")
	return err == nil
}

// underAddress returns an object whose key is its address, with that as a field.
func (v value) underAddress() (_ value, ok bool) {
	if f, _ := parseAddress(v.key); hostRank(f.host) < domainName && hostRank(v.key) != ipAddress {
		return v, false
	}
	entry, rest := v, v.text[1:]
	if objectStart.MatchString(v.text) {
		rest = "," + rest
	}
	entry.text = `{"host":` + strconv.Quote(v.key) + rest
	return entry, entry.isEntry()
}

// wrapsEntries reports whether an object has an array of entries.
func (v value) wrapsEntries() bool {
	if strings.Contains(v.text, "[") {
		for field := range v.members() {
			if field.text[0] == '[' && field.holdsEntries() {
				return true
			}
		}
	}
	return false
}
