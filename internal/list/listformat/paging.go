package listformat

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ErrPartial is the warning for a list that [Paging.Partial] reports.
var ErrPartial = errors.New("is only a part of a paged list: ask the vendor for all entries on one page")

// Paging is what a JSON document and the header of its response say of further pages. It must not be printed.
type Paging struct {
	// Next is the URL of the next page, which may be relative, or "".
	Next string

	more     bool
	position bool // an offset or cursor for the next page is given, as some APIs also do on the last one
	cursor   bool // a cursor is given, which may be that of this page
	last     bool // the document says that no page follows
	noNext   bool // a field for the next page is empty
	// total and pages are those of the whole list; count may be that of the page.
	total, count, pages int
	either              int // the number of pages or of items
	amount              int // the number of items, or of something else, such as the addresses or the bytes of an account
}

const (
	// itemNouns name only the items of a list. The other nouns also name what a vendor sells.
	itemNouns = `(items?|records?|results?|entry|entries|elements?|rows?|objects?)`
	nouns     = `(` + itemNouns + `|prox(y|ies)|hits|list|ips?|data)`
)

// signs say what a field means, by its normalized name. The first match applies.
var signs = [...]struct {
	name *regexp.Regexp
	read func(p *Paging, cell string)
}{
	{wholly(`(odata)?next(page|records)?(url|uri|href|link|path)?|(url|link)next`), (*Paging).readNext},
	{wholly(`next(page)?(cursor|token|offset|marker|key|id|start|number|num|no|index|range)|(ms)?continuation(token)?|continue|lastevaluatedkey`),
		func(p *Paging, cell string) {
			p.position, p.noNext = p.position || isSet(cell), p.noNext || !isSet(cell)
		}},
	{wholly(`(end|after|page)?cursor|after|marker|pagetoken|scrollid`), func(p *Paging, cell string) { p.cursor = p.cursor || isSet(cell) }},
	{wholly(`(has|is)?more(pages?|available|` + nouns + `)?|hasnext(page)?`),
		func(p *Paging, cell string) { p.more, p.last = p.more || isSet(cell), p.last || cell == "false" }},
	{wholly(`(is)?(truncated|partial|incomplete)(results)?|remaining(pages|` + itemNouns + `)(count)?|(pages|` + itemNouns + `)remaining`),
		func(p *Paging, cell string) { p.more = p.more || isSet(cell) }},
	{wholly(`(is)?last(url|link)?`), (*Paging).readLast},
	{wholly(`(is)?lastpage(url|link|number)?`), func(p *Paging, cell string) { p.readLast(cell); p.pages = max(p.pages, wholeNumber(cell)) }},
	{wholly(`(total|num|nb|numberof)?pages|pages?(count|total)|totalpage(s?count)?|maxpage`),
		func(p *Paging, cell string) { p.pages = max(p.pages, wholeNumber(cell)) }},
	{wholly(`total(proxies|` + itemNouns + `)?(count|num|number)?|(count|` + itemNouns + `)total`),
		func(p *Paging, cell string) { p.total = max(p.total, wholeNumber(cell)) }},
	{wholly(`(odata|` + itemNouns + `)?count|(num|nb|numberof)(found|` + itemNouns + `)`),
		func(p *Paging, cell string) { p.count = max(p.count, wholeNumber(cell)) }},
	{wholly(`total` + nouns + `?(count|size|num|number)?|` + nouns + `(count|total)|(num|nb|numberof)` + nouns),
		func(p *Paging, cell string) { p.amount = max(p.amount, wholeNumber(cell)) }},
}

var (
	// accountKey matches the keys of objects whose totals and dates are not about the list.
	accountKey = regexp.MustCompile(`traffic|bandwidth|balance|account|quota|usage|plan|subscription|billing|payment|price|credit|user|` +
		`ratelimit|^limits|rotation|refresh|replacement|renewal|threads|countries|timing|filter|param`)
	// positionKey matches the keys of objects that are about pages, whatever else they name.
	positionKey   = regexp.MustCompile(`pagina|paging|nextpage|pageparam`)
	pageParameter = regexp.MustCompile(`(?i)[?&]page(?:\[number\]|%5Bnumber%5D)?=(\d+)`)
	headerPrefix  = regexp.MustCompile(`^(x-)?(wp-|api-|pagination-|paging-|page-meta-)?`)
	linkValue     = regexp.MustCompile(`(?i)<([^>]*)>[^<]*?;\s*rel\s*=\s*("[^"]*"|'[^']*'|[^\s;,]*)`)
	contentRange  = regexp.MustCompile(`^(\w*?)[ =]?(\d+)-(\d+)/(\d+)$`)
)

func wholly(pattern string) *regexp.Regexp { return regexp.MustCompile("^(" + pattern + ")$") }

// wholeNumber returns 0 for a cell that is none.
func wholeNumber(cell string) int {
	n, _ := strconv.Atoi(strings.ReplaceAll(whole(cell), ",", ""))
	return n
}

// isSet reports whether a cell is none of the values with which APIs mark the end.
func isSet(cell string) bool {
	return !slices.Contains([]string{"", "false", "no", "n", "null", "none", "0", "-1"}, strings.ToLower(cell))
}

func (p *Paging) read(key, cell string) {
	if len(key) > 64 {
		return
	}
	if key = normalize(key); isOneOf(cell, "true", "false") {
		cell = strings.ToLower(cell)
	}
	for _, sign := range signs {
		if sign.name.MatchString(key) {
			sign.read(p, cell)
			return
		}
	}
}

func isOneOf(text string, words ...string) bool { return slices.Contains(words, strings.ToLower(text)) }

func (p *Paging) readNext(cell string) {
	if strings.ContainsAny(cell, "/?") {
		p.Next = cell
	}
	p.more, p.noNext = p.more || isSet(cell), p.noNext || !isSet(cell)
}

// readLast reads whether this page is the last one, or else the number or the URL of that.
func (p *Paging) readLast(cell string) {
	p.more, p.last = p.more || cell == "false", p.last || cell == "true"
	if m := pageParameter.FindStringSubmatch(cell); m != nil {
		p.pages = max(p.pages, wholeNumber(m[1]))
	}
	if n := wholeNumber(cell); n < 1e6 { // a greater one is a time or an ID
		p.either = max(p.either, n)
	}
}

// under returns the signs of an object with that key. The total of "pages" counts pages, and that of "page" may.
func (p Paging) under(key string) Paging {
	switch key {
	case "pages":
		p.pages, p.total, p.count = max(p.pages, p.total, p.count), 0, 0
	case "page":
		p.either = max(p.either, p.total)
	}
	return p
}

// readLink reads an object that names the next or the last page, by its key or by its field rel.
func (p *Paging) readLink(object value) {
	if object.text[0] != '{' || len(object.key)+len(object.text) > maxObject {
		return
	}
	var rel, target string
	var filled bool
	for v := range object.members() {
		switch cell := v.cell(); v.key {
		case "rel":
			rel = cell
		case "href", "url", "uri":
			target = cell
		case "method", "title", "label", "type": // they describe a link, also one that leads nowhere
		default:
			filled = filled || isSet(cell)
		}
	}
	switch normalize(cmp.Or(rel, object.key)) {
	case "next", "nextpage", "nextpageparams":
		p.position = p.position || filled
		p.readNext(target)
	case "last":
		p.readLast(target)
	}
}

func (p *Paging) readLinks(array value) {
	if len(array.text) <= maxObject {
		for v := range array.members() {
			p.readLink(v)
		}
	}
}

// ReadHeader adds what the header of a response says. A link there overrides that of the body.
func (p *Paging) ReadHeader(header map[string][]string) {
	for name, values := range header {
		switch name, text := headerPrefix.ReplaceAllString(strings.ToLower(name), ""), strings.Join(values, ","); {
		case name == "content-range":
			p.readRange(text)
		case objectStart.MatchString(text) && strings.HasPrefix(name, "pag") && json.Valid([]byte(text)):
			p.add(new(envelope).search(value{text: text}, "", 1))
		default:
			p.read(name, text)
		}
	}
	for _, m := range linkValue.FindAllStringSubmatch(strings.Join(header["Link"], ","), -1) {
		switch rels := strings.Fields(strings.ToLower(strings.Trim(m[2], `"'`))); {
		case slices.Contains(rels, "next") && m[1] != "":
			p.Next, p.more = m[1], true
		case slices.Contains(rels, "last"):
			p.readLast(m[1])
		}
	}
}

// readRange reads a range such as "items 0-24/319".
func (p *Paging) readRange(text string) {
	switch m := contentRange.FindStringSubmatch(text); {
	case m == nil:
	case strings.EqualFold(m[1], "bytes"):
		p.more = p.more || wholeNumber(m[3])-wholeNumber(m[2])+1 < wholeNumber(m[4])
	default:
		p.total = max(p.total, wholeNumber(m[4]))
	}
}

// add adds the signs in another part of the same page.
func (p *Paging) add(q Paging) {
	p.Next = cmp.Or(q.Next, p.Next)
	p.more, p.position, p.cursor = p.more || q.more, p.position || q.position, p.cursor || q.cursor
	p.last, p.noNext = p.last || q.last, p.noNext || q.noNext
	p.total, p.count, p.pages = max(p.total, q.total), max(p.count, q.count), max(p.pages, q.pages)
	p.either, p.amount = max(p.either, q.either), max(p.amount, q.amount)
}

// After returns p with the totals of the page before it, where p has none. Some APIs give them only on the first page.
// After a page with a link, the lack of one is as good as an empty one.
func (p Paging) After(before Paging) Paging {
	p.total, p.count, p.pages = cmp.Or(p.total, before.total), cmp.Or(p.count, before.count), cmp.Or(p.pages, before.pages)
	p.amount, p.noNext = cmp.Or(p.amount, before.amount), p.noNext || before.Next != "" && p.Next == ""
	return p
}

// Ends reports whether the page says that it is the last one.
func (p Paging) Ends() bool { return !p.more && (p.last || p.noNext) }

// Partial reports whether the list has more than the items and pages that were read up to this page. A field that may mean
// something else counts only if no other one shows the end.
func (p Paging) Partial(items, pages int) bool {
	if p.more || max(p.total, p.count) > items || p.pages > pages {
		return true
	}
	doubt := p.cursor || p.amount > items || p.either > pages && p.either != items
	return (p.position || doubt && !p.noNext) && !p.complete(items, pages)
}

func (p Paging) complete(items, pages int) bool {
	return p.last || p.total == items || p.pages == pages
}
