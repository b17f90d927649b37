package listsource

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/internal/list/listformat"
)

const (
	downloadTimeout = 5 * time.Minute // of the requests between two waits
	maxPages        = 1000
)

// emptyList matches JSON that has an empty array or object.
var emptyList = regexp.MustCompile(`\[\s*\]|\{\s*\}`)

// download is one read of a URL. It keeps its pages while the vendor makes it wait. No error quotes a URL or the server, because
// either may hold a key.
type download struct {
	vendor     *vendor
	next       *url.URL // nil after the last page
	content    content
	skim       listformat.Scanner
	paging     listformat.Paging // of the latest page
	items      int
	size       int
	emptyPages int             // 1 if an empty page has ended the list
	linked     map[string]bool // the URLs of next pages so far
	throttle   throttle
}

func newDownload(v *vendor) *download {
	// The skim counts unreadable lines as entries, so the limit is left to the parser.
	skim := listformat.Scanner{MaxEntries: listformat.MaxSize, Known: func(listformat.Line) bool { return true }}
	return &download{vendor: v, next: v.first, skim: skim, linked: map[string]bool{}}
}

// rest requests the missing pages, and returns all or errNotModified. After a [throttleError] it may be called again.
func (d *download) rest(ctx context.Context, known validators) (*content, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	for d.next != nil {
		if len(d.content.Pages) == maxPages {
			return nil, fmt.Errorf("the list has more than %d pages: ask for larger ones", maxPages)
		}
		if len(d.content.Pages) > 0 {
			known = validators{}
		}
		p, err := d.get(ctx, known)
		if err == nil {
			err = d.add(p)
		}
		if err != nil {
			return nil, err
		}
	}
	if d.paging.Partial(d.items, len(d.content.Pages)+d.emptyPages) {
		return nil, fmt.Errorf("the answer %w", listformat.ErrPartial)
	}
	return &d.content, nil
}

// get returns the next page.
func (d *download) get(ctx context.Context, known validators) (page, error) {
	p, err := d.vendor.get(ctx, d.next, known, listformat.MaxSize-d.size)
	switch {
	case err != nil:
		return p, err
	case p.status == http.StatusNotModified && known.etag+known.modified != "":
		if p.paged() { // the first page is unchanged, but is no longer the only one
			return d.get(ctx, validators{})
		}
		return p, errNotModified
	case p.status == http.StatusTooManyRequests, p.status == http.StatusServiceUnavailable:
		return p, d.throttle.refused(p, len(d.content.Pages)+1)
	case p.status != http.StatusOK && !p.isRange():
		return p, d.vendor.statusError(p)
	}
	d.throttle = throttle{}
	return p, nil
}

// add keeps a page, and finds the next one.
func (d *download) add(p page) (err error) {
	summary, unreadable := d.skim.Scan(p.body)
	summary.Paging.ReadHeader(p.header)
	d.paging, d.size = summary.Paging.After(d.paging), d.size+len(p.body)
	if len(d.content.Pages) > 0 && isEmptyEnd(p.body, summary.Paging) {
		d.next, d.emptyPages = nil, 1
		return nil
	}
	d.content.Pages, d.items, d.content.validators = append(d.content.Pages, p.body), d.items+summary.Items, validators{}
	if len(d.content.Pages) == 1 && !p.paged() { // an unchanged page says nothing of the others, nor of its header
		d.content.validators = validators{etag: p.header.Get("ETag"), modified: p.header.Get("Last-Modified")}
	}
	if unreadable != nil {
		return fmt.Errorf("the list %w", cmp.Or(listformat.Foreign(p.body), unreadable))
	}
	d.next, err = d.follow(p, d.paging.Next)
	return err
}

// isEmptyEnd reports whether a page has no entry and says that it is the last one. Some APIs link to one after a full page.
func isEmptyEnd(body []byte, paging listformat.Paging) bool {
	if paging.Next != "" || !emptyList.Match(body) || !paging.Ends() && !bytes.Equal(bytes.TrimSpace(body), []byte("[]")) {
		return false
	}
	collector := listformat.NewCollector("", 0)
	_, _ = collector.Scan(body) // an error is expected
	entries, _ := collector.Finish("")
	return len(entries) == 0
}

// follow returns the URL of the page after p, or nil.
func (d *download) follow(p page, link string) (*url.URL, error) {
	u, err := p.url.Parse(link)
	switch {
	case link == "":
		return nil, err
	case err != nil || !d.vendor.owns(u) && originOf(u) != originOf(p.url):
		return nil, errors.New("the next page is on another origin, which must not get the key: name the final URL")
	case d.linked[u.String()]:
		return nil, errors.New("a page names itself or an earlier page as the next one")
	}
	d.linked[u.String()] = true
	return u, checkScheme(p.url, u)
}

// page is a response after all redirects.
type page struct {
	url    *url.URL
	status int
	header http.Header
	body   []byte
}

// paged reports whether the header says anything of pages.
func (p page) paged() bool {
	var paging listformat.Paging
	paging.ReadHeader(p.header)
	return paging != listformat.Paging{}
}

// isRange reports whether the page is a part whose header shows how much is missing.
func (p page) isRange() bool {
	_, total, _ := strings.Cut(p.header.Get("Content-Range"), "/")
	_, err := strconv.Atoi(total)
	return p.status == http.StatusPartialContent && err == nil
}
