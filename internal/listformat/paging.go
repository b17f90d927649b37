package listformat

import (
	"errors"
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
	items, pages int // of the whole list
}

func (p *Paging) read(key, cell string) {
	n, _ := strconv.Atoi(cell)
	switch normalize(key) {
	case "next", "nexturl", "nextlink", "nextpage", "nextpageurl":
		if strings.ContainsAny(cell, "/?") {
			p.Next = cell
		}
		fallthrough
	case "nextcursor", "nexttoken", "nextpagetoken", "hasmore", "hasnext", "hasnextpage":
		p.more = p.more || cell != "" && cell != "false" && cell != "0"
	case "count", "total", "totalcount", "totalitems", "totalrecords":
		p.items = max(p.items, n)
	case "pages", "totalpages", "pagecount", "lastpage":
		p.pages = max(p.pages, n)
	}
}

// Partial reports whether the list has more than the items and pages that were read up to this page.
func (p Paging) Partial(items, pages int) bool { return p.more || p.items > items || p.pages > pages }
