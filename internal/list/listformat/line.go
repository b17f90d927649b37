package listformat

import (
	"errors"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
)

var (
	trailingComment = regexp.MustCompile(`\s#.*`)

	errForm      = errors.New("must be host:port, host:port:user:pass, user:pass@host:port or scheme://user:pass@host:port; CSV may need a header such as host,port")
	errAmbiguous = errors.New("has two parts that look like host:port: write scheme://user:pass@host:port")
)

// parseLine parses a line that is not a row of a table.
func parseLine(line string) (fields, error) {
	if strings.Contains(line, "#") {
		line = trailingComment.ReplaceAllString(line, "")
	}
	if line = trim(line); strings.HasPrefix(line, `"`) { // a spreadsheet with one column
		if cells, err := splitRow(nil, line, ','); err == nil && len(cells) == 1 {
			line = cells[0]
		}
	}
	f, err := parseAddress(line)
	if errors.Is(err, errForm) {
		return parseLoose(line)
	}
	return f, err
}

// parseAddress parses a proxy in one of the forms that errForm names. Only the credentials of a URL are percent-decoded.
func parseAddress(s string) (fields, error) {
	f, err := onePort.parse(s)
	if errors.Is(err, errForm) && strings.Contains(s, "-") {
		return portRange.parse(s)
	}
	return f, err
}

func (x syntax) parse(s string) (fields, error) {
	var scheme string
	if name, rest := cutRun(s, wordBytes); name != "" && strings.HasPrefix(rest, "://") {
		scheme, s = name, rest[len("://"):]
	}
	first, last := x.hostFirst(s), x.hostLast(s)
	first.scheme, last.scheme = scheme, scheme
	if scheme != "" && hostRank(last.host) >= max(hostRank(first.host), singleLabel) {
		last.username, last.password = unescape(last.username), unescape(last.password)
		return last, nil
	}
	return choose(first, last)
}

// choose returns the reading of a line whose host is more plausible. It refuses to guess, because a misread line would send
// a password to a DNS server.
func choose(a, b fields) (fields, error) {
	if hostRank(a.host) < hostRank(b.host) {
		a, b = b, a
	}
	switch rank := hostRank(a.host); {
	case rank == noHost:
		return fields{}, errForm
	case rank == hostRank(b.host), a.swapped():
		return fields{}, errAmbiguous
	}
	return a, nil
}

// swapped reports whether user and password look more like host and port than those do.
func (f fields) swapped() bool {
	return hostRank(f.username) > hostRank(f.host) && onePort.hostFirst(f.username+":"+f.password).host != ""
}

// The ranks of hosts, from the least plausible.
const (
	noHost = iota
	singleLabel
	domainName
	ipAddress
)

func hostRank(host string) int {
	if host == "" {
		return noHost
	}
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	switch {
	case err == nil:
		return ipAddress
	case strings.Contains(host, "."):
		return domainName
	}
	return singleLabel
}

// unescape decodes percent-encoding. Text with a % that begins no escape was not encoded, and stays as it is.
func unescape(s string) string {
	if decoded, err := url.PathUnescape(s); err == nil {
		return decoded
	}
	return s
}
