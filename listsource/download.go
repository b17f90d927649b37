package listsource

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/proxyfleet/fleet/internal/listformat"
)

const (
	requestTimeout  = time.Minute
	downloadTimeout = 5 * time.Minute
	maxRedirects    = 5
	maxPages        = 1000
)

var (
	nextLink       = regexp.MustCompile(`(?i)<([^>]*)>[^<]*;\s*rel="?next\b`)
	errOtherOrigin = errors.New("the answer leads to another origin, which must not get the key: name the final URL")
)

// download is one read of a URL. No error quotes a URL or the server, because either may hold a key.
type download struct {
	first  *url.URL // nil if it is invalid
	header http.Header
	size   int             // so far
	linked map[string]bool // the URLs of next pages so far
}

func newDownload(rawURL string, h *Header, value string) *download {
	d := &download{first: parseURL(rawURL), header: http.Header{"User-Agent": {"proxyfleet"}}, linked: map[string]bool{}}
	if h != nil {
		d.header.Set(h.Name, strings.TrimSpace(value))
	}
	return d
}

// all returns every page, or errNotModified.
func (d *download) all(ctx context.Context, known validators, maxEntries int) (*content, error) {
	if d.first == nil {
		return nil, errors.New("spec.urlFrom: the Secret holds no http or https URL")
	}
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	c := &content{}
	skim := listformat.Scanner{MaxEntries: maxEntries, Known: func(listformat.Line) bool { return true }}
	for u := d.first; len(c.Pages) < maxPages; known = (validators{}) {
		p, err := d.get(ctx, u, known)
		if err != nil {
			return nil, err
		}
		c.Pages = append(c.Pages, p.body)
		summary, _ := skim.Scan(p.body) // parse reports the error
		if u, err = d.next(p, summary.Paging.Next); u == nil {
			if len(c.Pages) == 1 { // an unchanged page says nothing of the others
				c.validators = validators{etag: p.header.Get("ETag"), modified: p.header.Get("Last-Modified")}
			}
			return c, err
		}
	}
	return nil, fmt.Errorf("the list has more than %d pages: ask for larger ones", maxPages)
}

type page struct {
	url    *url.URL // after redirects
	header http.Header
	body   []byte
}

// next returns the URL of the page after p, or nil. The header Link overrides the link in the body.
func (d *download) next(p page, link string) (*url.URL, error) {
	if m := nextLink.FindStringSubmatch(strings.Join(p.header.Values("Link"), ",")); m != nil {
		link = m[1]
	}
	u, err := p.url.Parse(link)
	switch {
	case link == "":
		return nil, err
	case err != nil || !d.sameOrigin(u):
		return nil, errOtherOrigin
	case d.linked[u.String()]:
		return nil, errors.New("a page names itself or an earlier page as the next one")
	}
	d.linked[u.String()] = true
	u.User = d.first.User
	return u, nil
}

func (d *download) sameOrigin(u *url.URL) bool {
	return u.Scheme == d.first.Scheme && strings.EqualFold(u.Host, d.first.Host)
}

func (d *download) checkRedirect(r *http.Request, via []*http.Request) error {
	switch {
	case !d.sameOrigin(r.URL):
		return errOtherOrigin
	case len(via) > maxRedirects:
		return http.ErrUseLastResponse
	}
	r.URL.User = d.first.User // an absolute Location lacks it
	return nil
}

func (d *download) get(ctx context.Context, u *url.URL, known validators) (page, error) {
	r := (&http.Request{Method: http.MethodGet, URL: u, Header: d.header.Clone(), Close: true}).WithContext(ctx)
	if known.etag != "" {
		r.Header.Set("If-None-Match", known.etag)
	} else if known.modified != "" {
		r.Header.Set("If-Modified-Since", known.modified)
	}
	answer, err := (&http.Client{Timeout: requestTimeout, CheckRedirect: d.checkRedirect}).Do(r)
	if err != nil {
		return page{}, causeOf(err)
	}
	defer answer.Body.Close()
	if code := answer.StatusCode; code == http.StatusNotModified && known.etag+known.modified != "" {
		return page{}, errNotModified
	} else if code != http.StatusOK {
		return page{}, fmt.Errorf("the server answers %d %s", code, http.StatusText(code))
	}
	body, err := io.ReadAll(io.LimitReader(answer.Body, int64(listformat.MaxSize-d.size)+1))
	if err != nil {
		return page{}, causeOf(err)
	}
	if d.size += len(body); d.size > listformat.MaxSize {
		return page{}, fmt.Errorf("the list is larger than %d MiB", listformat.MaxSize>>20)
	}
	return page{answer.Request.URL, answer.Header, body}, nil
}

// causeOf replaces an error of net/http, which may quote a URL.
func causeOf(err error) error {
	var errno syscall.Errno
	switch {
	case errors.Is(err, errOtherOrigin):
		return errOtherOrigin
	case errors.As(err, new(*net.DNSError)):
		return errors.New("the host of the URL cannot be resolved")
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return errors.New("the certificate of the server is not trusted")
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("the download takes too long")
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return errors.New("the download is cut off")
	case errors.As(err, &errno):
		return fmt.Errorf("the download fails: %w", errno)
	}
	return errors.New("the download fails: check the scheme of the URL and the value of the header")
}
