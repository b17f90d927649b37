package listformat

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
)

// ErrPartial is the warning for a list that [Paging.Partial] reports.
var ErrPartial = errors.New("is only a part of a paged list: ask the vendor for all entries on one page")

// Paging is what a JSON document says of further pages. It must not be printed.
type Paging struct {
	// Next is the URL of the next page, which may be relative, or "".
	Next string

	more         bool
	position     bool // an offset or cursor for the next page is given, as some APIs also do on the last one
	last         bool // the document says that no page follows
	items, pages int  // of the whole list
}

func (p *Paging) read(key, cell string) {
	n, _ := strconv.Atoi(cell)
	switch normalize(key) {
	case "next", "nexturl", "nexturi", "nexthref", "nextlink", "odatanextlink", "nextpage", "nextpageurl", "nextpageuri", "nextpagelink":
		if strings.ContainsAny(cell, "/?") {
			p.Next = cell
		}
		p.more = p.more || isSet(cell)
	case "nextcursor", "nexttoken", "nextoffset", "nextmarker", "nextpagetoken", "nextpagecursor", "nextpagenumber", "continuationtoken":
		p.position = p.position || isSet(cell)
	case "more", "hasmore", "hasmorepages", "hasnext", "hasnextpage":
		p.last = p.last || cell == "false"
		fallthrough
	case "truncated", "istruncated":
		p.more = p.more || isSet(cell)
	case "count", "total", "totalcount", "totalitems", "totalrecords", "totalresults", "totalentries", "totalelements", "totalproxies":
		p.items = max(p.items, n)
	case "pages", "totalpages", "pagecount", "lastpage":
		p.pages = max(p.pages, n)
	}
}

// isSet reports whether a cell is none of the values with which APIs mark the end.
func isSet(cell string) bool { return !slices.Contains([]string{"", "false", "0", "-1"}, cell) }

// readLink reads an object that names the next page, by its key or by its field rel.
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
	if slices.Contains([]string{"next", "nextpage"}, normalize(cmp.Or(rel, object.key))) {
		p.read("next", target)
		p.position = p.position || filled
	}
}

func (p *Paging) readLinks(array value) {
	if len(array.text) <= maxObject {
		for v := range array.members() {
			p.readLink(v)
		}
	}
}

// Partial reports whether the list has more than the items and pages that were read up to this page.
func (p Paging) Partial(items, pages int) bool {
	return p.more || p.position && !p.last || p.items > items || p.pages > pages
}
