package backend

import (
	"errors"
	"net/netip"
	"net/url"
	"time"

	"github.com/proxyfleet/fleet/provider"
)

// Problems collects the errors of a validation, so that all are reported at once.
type Problems []error

// Want adds an error with the text unless ok.
func (p *Problems) Want(ok bool, text string) {
	if !ok {
		p.Add(errors.New(text))
	}
}

// Add adds err unless it is nil.
func (p *Problems) Add(err error) {
	if err != nil {
		*p = append(*p, err)
	}
}

// Unsupported returns the problems of a request as a permanent error, or nil if there are none.
func (p *Problems) Unsupported(op string) error {
	if len(*p) == 0 {
		return nil
	}
	return &provider.Error{Op: op, Class: provider.ErrPermanent, Reason: provider.UnsupportedField, Err: errors.Join(*p...)}
}

// Delays returns the delays for the setting "settle" of a test server, or the usual ones if it is empty.
func Delays(settle string, usual provider.Delays) (provider.Delays, error) {
	if settle == "" {
		return usual, nil
	}
	d, err := time.ParseDuration(settle)
	if err != nil || d < time.Second || d > time.Hour {
		return usual, errors.New("settle: want a duration from 1s to 1h")
	}
	return provider.Delays{Call: d / 2, Settle: d}, nil
}

// ParseEndpoint parses the URL of an API. It reports whether that is an HTTP or HTTPS URL without user, query and fragment.
func ParseEndpoint(text string) (*url.URL, bool) {
	u, err := url.Parse(text)
	return u, err == nil && u.Host != "" && u.User == nil && u.RawQuery == "" && u.Fragment == "" && (u.Scheme == "https" || u.Scheme == "http")
}

// IsLoopback reports whether text is a valid endpoint with a loopback address.
func IsLoopback(text string) bool {
	u, ok := ParseEndpoint(text)
	if !ok {
		return false
	}
	address, err := netip.ParseAddr(u.Hostname())
	return err == nil && address.IsLoopback()
}
